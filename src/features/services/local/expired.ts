import type { LocalService } from '../../../api/services.ts';
import { tryOr } from '../../../base/try-or.ts';
import { type RegisteredService, registeredService } from './registration.ts';
import type { ServiceSpec } from './spec.ts';
import type { SavedServices } from './store.ts';

const DISCARD_PORT = 9;

type Saved = Pick<SavedServices, 'expired' | 'expiredRequest'>;
type Tags = ReadonlyMap<string, string>;

/** True if other members derive an instance of the service from the `role` tag, which is always passing. */
export function isListedByRole(name: string, tags: Tags, services: readonly ServiceSpec[]): boolean {
  return name === tags.get('role')?.toLowerCase() && services.every((service) => nameOf(service) !== name);
}

/** Keeps an expired service announced as failing, for as long as the `role` tag would list this host in its place. */
export class ExpiredService {
  readonly #tags: () => Tags;
  #service: RegisteredService | undefined;

  constructor(tags: () => Tags, { expired, expiredRequest }: Saved) {
    this.#tags = tags;
    if (expired === undefined) return;
    // A file of 2.0.0 has only the name. No traffic may fall back to a guessed port.
    const port = Number(tags().get('port')) || DISCARD_PORT;
    const request = expiredRequest ?? { name: expired, port, noFallback: true };
    this.#service = tryOr(() => registeredService(request), undefined);
  }

  /** The service's name in lower case. */
  get name(): string | undefined {
    return this.#service && nameOf(this.#service);
  }

  get saved(): Saved {
    return this.#service ? { expired: nameOf(this.#service), expiredRequest: this.#service.request } : {};
  }

  get announced(): readonly LocalService[] {
    return this.#service ? [{ definition: this.#service.definition, health: 'failing' }] : [];
  }

  record(service: RegisteredService): void {
    if (isListedByRole(nameOf(service), this.#tags(), [])) this.#service = service;
  }

  /** Takes the service's ID or name. Returns the name if the service has ended, and otherwise undefined. */
  deregister(id: string): string | undefined {
    const { name } = this;
    if (id !== this.#service?.definition.id && id.toLowerCase() !== name) return undefined;
    this.#service = undefined;
    return name;
  }

  /** Forgets the service once the role has changed, or another service has its name or ID. Returns true in that case. */
  review(services: readonly ServiceSpec[]): boolean {
    const service = this.#service;
    if (service === undefined) return false;
    const isIdTaken = services.some(({ definition }) => definition.id === service.definition.id);
    if (!isIdTaken && isListedByRole(nameOf(service), this.#tags(), services)) return false;
    this.#service = undefined;
    return true;
  }
}

function nameOf({ definition }: ServiceSpec): string {
  return definition.name.toLowerCase();
}
