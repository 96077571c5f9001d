import type { Millis } from '../../../../src/base/machine.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { isInMaintenance, type Balancer as Renderer } from '../../../../src/view-policy/balancer.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import type { Agent } from '../agent.ts';
import type { Host } from '../host.ts';
import { upTo } from '../stage.ts';

/** A load balancer on one host. It outlives that host's agent, which applies the member list after a delay. */
export class Balancer {
  readonly host: Host;
  /** The time since which each excluded member has received no requests. */
  readonly excludedSince = new Map<string, Millis>();
  #heldUntil: Millis = 0;

  constructor(host: Host) {
    this.host = host;
  }

  hold(forMs: Millis): void {
    const { stage } = this.host;
    this.#heldUntil = Math.max(this.#heldUntil, stage.world.now + forMs);
    stage.endAfter(forMs, () => undefined);
  }

  /** A stand-in for the renderer of the balancer's configuration file. */
  rendererOf({ features, process }: Agent): Renderer {
    const { world, random } = this.host.stage;
    const { cluster, services } = features.host;
    const isApplied = (member: MemberInfo): boolean =>
      isInMaintenance(member) === this.excludedSince.has(member.name);
    let isPending = false;
    const apply = (): void => {
      isPending = false;
      if (world.now < this.#heldUntil) {
        changed();
        return;
      }
      for (const member of cluster.members().filter((each) => !isApplied(each))) {
        if (isInMaintenance(member)) this.excludedSince.set(member.name, world.now);
        else this.excludedSince.delete(member.name);
      }
    };
    const changed = (): void => {
      if (!isPending)
        process.later(Math.max(0, this.#heldUntil - world.now) + upTo(random, [50, 1_500]), apply);
      isPending = true;
    };
    services.onChange(changed);
    changed();
    return {
      label: "renderer 'proxy'",
      filter: viewFilter({}),
      unapplied: (member) => (isApplied(member) ? undefined : 'has not applied the change yet'),
    };
  }
}
