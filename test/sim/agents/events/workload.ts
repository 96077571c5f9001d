import type { Millis } from '../../../../src/base/machine.ts';
import { repeat } from '../../../../src/system/platform/clock.ts';
import type { Agent, AgentEnd } from '../agent.ts';
import type { Host } from '../host.ts';
import type { Stage } from '../stage.ts';
import type { Workload } from '../workload.ts';

const DELIVERY = 'Received event: user-event: ';
const POLL_MS: Millis = 500;

/** An event that a host has delivered or skipped. */
interface Passed {
  isDelivered: boolean;
  /** True if the agent has ended since, other than by `reeve restart`. Until then, a skipped event may arrive late. */
  isFromEarlierRun: boolean;
  /** True if the disk has since synced all that the agent had written. */
  isDurable: boolean;
}

const eventTimeOf = ({ features }: Agent): number => Number(features.host.cluster.stats().get('event_time'));

/**
 * Sends user events. No host may deliver an event twice, or deliver an event that it had skipped before a restart. The
 * only excuse is a write that the disk has not completed or has lost. A write that the agent omits is not an excuse.
 */
export class EventWorkload implements Workload {
  readonly #stage: Stage;
  /** The Lamport time of each event. */
  readonly #sent = new Map<string, number>();
  readonly #passed = new Map<Host, Map<string, Passed>>();

  constructor(stage: Stage) {
    this.#stage = stage;
    for (const host of stage.hosts) {
      const passed = new Map<string, Passed>();
      this.#passed.set(host, passed);
      host.keepsSnapshot = true;
      host.machine.disk.onLoss.push((what) => (what === 'any' ? passed.clear() : excuseUnsynced(passed)));
    }
  }

  /** Returns the name of the new event. */
  send({ agent }: Host): string {
    const name = `deploy-${this.#sent.size + 1}`;
    if (agent?.isExiting !== false) return name;
    this.#sent.set(name, eventTimeOf(agent));
    agent.features.host.cluster.userEvent(name, null);
    this.#stage.count('user event');
    return name;
  }

  hasDelivered(host: Host, name: string): boolean {
    return this.#passed.get(host)?.get(name)?.isDelivered === true;
  }

  /** Events are sent around faults instead of as commands, which would make the other workloads' commands rarer. */
  onFault(): void {
    const { world, random, hosts } = this.#stage;
    const host = hosts[random.below(hosts.length)];
    world.after(random.below(1_000), () => host?.isAwake && this.send(host));
  }

  onStart(agent: Agent): void {
    repeat(agent.process.clock, POLL_MS, () => this.#poll(agent), agent.features.host.cluster.signal);
  }

  onLog({ host }: Agent, _level: string, text: string): void {
    if (!text?.startsWith(DELIVERY)) return;
    const name = text.slice(DELIVERY.length);
    if (!this.#sent.has(name)) return;
    const passed = this.#passed.get(host);
    const earlier = passed?.get(name);
    if (earlier?.isDelivered) this.#stage.fail('event-once', `${host.name} delivers ${name} again`);
    else if (earlier?.isFromEarlierRun)
      this.#stage.fail(
        'no-old-event',
        `${host.name} delivers ${name}, which it had skipped before a restart`,
      );
    passed?.set(name, { isDelivered: true, isFromEarlierRun: false, isDurable: false });
  }

  onEnd({ host, process }: Agent, how: AgentEnd): void {
    const passed = this.#passed.get(host) ?? new Map<string, Passed>();
    if (process.snapshot?.isWritten !== true) excuseUnsynced(passed);
    if (how !== 'restart') for (const event of passed.values()) event.isFromEarlierRun = true;
  }

  #poll(agent: Agent): void {
    const passed = this.#passed.get(agent.host);
    if (passed === undefined) return;
    const time = passed.size < this.#sent.size ? eventTimeOf(agent) : 0;
    for (const [name, ltime] of this.#sent)
      if (ltime < time && !passed.has(name))
        passed.set(name, { isDelivered: false, isFromEarlierRun: false, isDurable: false });
    if (agent.process.snapshot?.isDurable) for (const event of passed.values()) event.isDurable = true;
  }
}

function excuseUnsynced(passed: Map<string, Passed>): void {
  for (const [name, { isDurable }] of passed) if (!isDurable) passed.delete(name);
}
