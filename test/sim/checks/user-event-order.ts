import type { Millis } from '../../../src/base/machine.ts';
import { hasEventRepair } from '../../../src/serf/config.ts';
import { MAX_WAITING_EVENTS } from '../../../src/serf/events/order.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { Check, Complain } from './check.ts';

/** A node waits five probe intervals on its own clock, which may run fast. */
const MIN_WAIT_INTERVALS = 4;

interface Timed {
  readonly ltime: number;
  readonly at: Millis;
}

interface Process {
  readonly startedAt: Millis;
  readonly delivered: Timed[];
}

/**
 * A process delivers user events in the order of their Lamport times. An event may be overtaken only if the process
 * could not see the gap, has waited for the event, or has reached the limit of waiting events.
 */
export function userEventOrderCheck(complain: Complain, { world }: Pick<SimCluster, 'world'>): Check {
  const sent: Timed[] = [];
  const processes = new Map<SimNode, Process>();

  function mayOvertake({ config }: SimNode, process: Process, ltime: number, overtaker: Timed): boolean {
    if (!hasEventRepair(config) || ltime <= config.lastTimes.event) return true;
    // Another sender's event with the same time has hidden the gap.
    if (process.delivered.some((event) => event.ltime === ltime)) return true;
    // No node can see the gap before the first of these events was sent.
    const later = sent.filter((event) => event.ltime >= ltime && event.at <= overtaker.at);
    const gapAt = later[0]?.at ?? Number.NEGATIVE_INFINITY;
    // A new member does not wait for the events from before its start.
    if (gapAt < process.startedAt && !config.isReturning) return true;
    const hasWaited = overtaker.at - gapAt >= MIN_WAIT_INTERVALS * config.swim.probeIntervalMs;
    return hasWaited || later.length >= Math.min(MAX_WAITING_EVENTS, config.eventBuffer);
  }

  return {
    started: (node) => void processes.set(node, { startedAt: world.now, delivered: [] }),
    sending: (_node, ltime) => void sent.push({ ltime: Number(ltime), at: world.now }),
    published(node, event) {
      const process = processes.get(node);
      if (event.type !== 'user' || process === undefined) return;
      const { ltime } = event;
      const overtaker = process.delivered.find((earlier) => earlier.ltime > ltime);
      if (overtaker !== undefined && !mayOvertake(node, process, ltime, overtaker))
        complain(`${node.name} delivered the time ${overtaker.ltime} without waiting for the time ${ltime}`);
      process.delivered.push({ ltime, at: world.now });
    },
  };
}
