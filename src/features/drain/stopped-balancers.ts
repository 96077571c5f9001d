import * as s from '../../api/schema.ts';
import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { Cancel } from '../../system/platform/clock.ts';
import type { Store, Stores } from '../../system/platform/stores.ts';
import type { DrainerParts } from './drainer.ts';
import { MAX_BALANCERS } from './listings.ts';

/** A balancer announces its stop before it leaves, so it may still be listed as alive for this time. */
const MAX_LEAVE_MS: Millis = 10_000;

const SAVED = s.object({ names: s.texts });

type Parts = Pick<DrainerParts, 'clock' | 'members' | 'expectedBack'>;

/** Remembers the balancers that listed this host when their agent stopped, until they are back or removed. */
export class StoppedBalancers {
  readonly #parts: Parts;
  readonly #store: Store<s.Infer<typeof SAVED>>;
  readonly #announcedAt = new Map<string, Millis>();
  #cancelTimer: Cancel | undefined;

  constructor(parts: Parts, stores: Stores) {
    this.#parts = parts;
    this.#store = stores.open({
      file: 'stopped-balancers.json',
      restartKey: 'stopped-balancers',
      what: 'state',
      subject: 'the list of stopped load balancers',
      consequence: "after a crash, 'maint on -wait' would only warn about them",
      ifUnreadable: "'maint on -wait' only warns about the load balancers that are stopped now.",
      parse: (json) => s.parse(SAVED, json),
      current: () => (this.names.length === 0 ? undefined : { names: this.names }),
    });
    for (const name of this.#store.initial?.names ?? []) this.#remember(name);
  }

  get names(): string[] {
    return [...this.#announcedAt.keys()];
  }

  add(name: string): void {
    this.#remember(name);
    void this.#store.save();
  }

  close(): void {
    this.#cancelTimer?.();
  }

  #remember(name: string): void {
    const { clock } = this.#parts;
    keepNewest(this.#announcedAt, name, clock.now(), MAX_BALANCERS);
    this.#cancelTimer ??= clock.after(MAX_LEAVE_MS, () => this.#prune());
  }

  #prune(): void {
    const { clock, members, expectedBack } = this.#parts;
    const leaving = members().filter(({ status }) => status === 'leaving');
    const absent = new Set([...leaving, ...expectedBack()].map(({ name }) => name));
    for (const [name, at] of this.#announcedAt) {
      if (absent.has(name) || clock.now() - at < MAX_LEAVE_MS) continue;
      this.#announcedAt.delete(name);
      void this.#store.save();
    }
    this.#cancelTimer = this.names.length === 0 ? undefined : clock.after(MAX_LEAVE_MS, () => this.#prune());
  }
}
