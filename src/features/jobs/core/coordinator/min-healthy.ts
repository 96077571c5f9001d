import { plural } from '../../../../base/text.ts';
import type { Run, SharedService } from '../messages.ts';
import type { CatalogParts } from './parts.ts';

/** Decides whether `-min-healthy` allows a run to drain a member. */
export class MinHealthy {
  readonly #minHealthy: number | undefined;
  readonly #catalog: CatalogParts;
  readonly #isOut: (node: string) => boolean;
  readonly #shared: ReadonlyMap<string, SharedService>;
  /** The shared services that each target had when the run began. */
  readonly #initial = new Map<string | undefined, string[]>();

  /** @param isOut true for a member that the run has taken out of service, even if gossip has not reported that change yet */
  constructor({ plan, sharedServices = [] }: Run, catalog: CatalogParts, isOut: (node: string) => boolean) {
    this.#minHealthy = plan.rollout.minHealthy;
    this.#catalog = catalog;
    this.#isOut = isOut;
    this.#shared = new Map(sharedServices.map((service) => [service.name, service]));
    for (const { name, targets } of sharedServices) {
      for (const node of targets.map((at) => plan.request.targets[at]))
        this.#initial.set(node, [...(this.#initial.get(node) ?? []), name]);
    }
  }

  /** Returns why the member must not be drained now, or undefined if it may be drained. */
  obstacle(node: string): string | undefined {
    if (this.#minHealthy === 0) return undefined;
    const services = this.#catalog.servicesOf(node);
    if (services === undefined) return `the services of ${node} are not known yet`;
    for (const service of new Set([...services, ...(this.#initial.get(node) ?? [])])) {
      const obstacle = this.#serviceObstacle(node, service);
      if (obstacle !== undefined) return obstacle;
    }
    return undefined;
  }

  #serviceObstacle(node: string, service: string): string | undefined {
    const instances = this.#catalog.instances(service);
    const shared = this.#shared.get(service);
    // The default minimum is 1 if another host provides the service, or did so when the run began. Otherwise the default
    // is 0, because all instances on one host are drained together.
    const minimum =
      this.#minHealthy ?? +(shared !== undefined || instances.some((instance) => instance.node !== node));
    let remaining = 0;
    for (const instance of instances) {
      if (remaining >= minimum) break;
      if (instance.node === node || this.#isOut(instance.node)) continue;
      if (instance.healthy) remaining += 1;
      // The drain moves the duty, and the service with it, to this standby.
      else if (shared?.followsDuty === true && instance.status === 'failing') return undefined;
    }
    if (remaining >= minimum) return undefined;
    // Draining an unhealthy instance takes nothing away from the service, and the job may be what repairs the instance.
    // An instance that is no longer listed may still be serving, unless this run has drained it.
    const own = instances.filter((instance) => instance.node === node);
    if (own.length === 0 ? this.#isOut(node) : !own.some(({ healthy }) => healthy)) return undefined;
    return `draining ${node} would leave the service '${service}' with ${plural(remaining, 'healthy instance')}, and -min-healthy is ${minimum}`;
  }
}
