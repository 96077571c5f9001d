import type { Millis } from '../../../../src/base/machine.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor, FAULTS } from '../faults.ts';
import type { Host } from '../host.ts';
import { pick, type Stage } from '../stage.ts';
import { isFormed, type TrialOptions } from '../trial.ts';
import type { Action, Workload } from '../workload.ts';
import { EventWorkload } from './workload.ts';

const UPLINK_DELAYS_MS = [5_000, 20_000, 45_000];

/** Takes a group of hosts down. They start together, meet each other, and reach the others later, all without replay. */
function together(events: EventWorkload, takeDown: Action): Action {
  return (first: Host, forMs: Millis) => {
    const { stage } = first;
    const { hosts, random } = stage;
    if (!isFormed(stage)) return;
    const ring = [...hosts, ...hosts].slice(hosts.indexOf(first));
    const group = ring.slice(0, 2 + random.below(2));
    const cutMs = forMs + pick(random, UPLINK_DELAYS_MS);
    cutFor(stage, cutMs, separate(addressesOf(group)));
    const usesAnchors = random.below(2) === 0;
    for (const host of group) {
      host.anchors = usesAnchors ? undefined : [];
      host.config['retry_join'] = usesAnchors || host === first ? [] : [first.machine.address.ip];
      takeDown(host, forMs);
    }
    const sender = ring[group.length] as Host;
    for (const afterMs of [0, random.float() * cutMs, cutMs - 1_000, cutMs + 30_000])
      stage.endAfter(afterMs, () => sender.isAwake && events.send(sender));
  };
}

/** A host sends an event before it has a peer. Another host starts after that event, and before the sender's uplink. */
function bootScript(events: EventWorkload): Action {
  return (sender: Host, forMs: Millis) => {
    const { stage } = sender;
    if (!isFormed(stage)) return;
    const others = stage.hosts.filter((host) => host !== sender);
    cutFor(stage, forMs + 60_000, separate(addressesOf([sender])));
    sender.stop(forMs);
    pick(stage.random, others).stop(forMs + 25_000);
    stage.endAfter(forMs + 15_000, () => sender.isAwake && events.send(sender));
  };
}

function groupWorkload(stage: Stage): Workload {
  const events = new EventWorkload(stage);
  const commands = {
    'group of new hosts': together(events, FAULTS['lost state directory']),
    'group back from a stop': together(events, FAULTS['graceful stop']),
    'boot script': bootScript(events),
    'mixed group': together(events, (host, forMs) => {
      const fault = pick(stage.random, ['lost state directory', 'graceful stop', 'power loss'] as const);
      FAULTS[fault](host, forMs);
    }),
  };
  return Object.assign(events, { commands });
}

export const GROUP_TRIAL: TrialOptions = {
  hosts: 5,
  workloads: [groupWorkload],
  faults: ['crash', 'graceful stop', 'reeve restart', 'partition', 'suspend'],
  faultPeriodMs: 180_000,
  faultLengthsMs: [15_000, 30_000],
  maxGapsMs: [90_000],
};
