import type { Millis } from '../../../../src/base/machine.ts';
import { repeat } from '../../../../src/system/platform/clock.ts';
import type { Agent, AgentEnd } from '../agent.ts';
import type { FaultName } from '../faults.ts';
import type { Host } from '../host.ts';
import type { Stage, Violation } from '../stage.ts';
import type { Workload } from '../workload.ts';
import { EventTruth } from './truth.ts';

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

/** These faults delay events or stop a clock, so that a host underestimates the age of an event. */
const AGE_FAULTS: readonly FaultName[] = ['suspend', 'stall', 'delayed links', 'reeve restart'];

const statOf = ({ features }: Agent, name: string): number => Number(features.host.cluster.stats().get(name));

/**
 * Sends user events. No host may deliver an event twice, or deliver an event that it had skipped before a restart. The
 * only excuse is a write that the disk has not completed or has lost. A write that the agent omits is not an excuse.
 * `EventTruth` decides which events a host must run, and which it must not run.
 */
export class EventWorkload implements Workload {
  readonly #stage: Stage;
  readonly #truth = new EventTruth();
  readonly #sent = this.#truth.events;
  /** The events that each host has delivered in its current run, and can therefore pass on. */
  readonly #held = new Map<Host, Set<string>>();
  #delayedUntil: Millis = 0;
  readonly #passed = new Map<Host, Map<string, Passed>>();

  constructor(stage: Stage) {
    this.#stage = stage;
    for (const host of stage.hosts) {
      const passed = new Map<string, Passed>();
      this.#passed.set(host, passed);
      host.keepsSnapshot = true;
      this.#held.set(host, new Set());
      host.machine.disk.onLoss.push((what) => {
        if (what === 'any') passed.clear();
        else excuseUnsynced(passed);
        this.#truth.lostState(host, host.machine.disk.files.size === 0);
      });
    }
  }

  /** Returns the name of the new event. */
  send(host: Host): string {
    const { agent } = host;
    const name = `deploy-${this.#sent.size + 1}`;
    if (agent?.isExiting !== false) return name;
    this.#truth.sent(this.#stage.world.now, host, name, statOf(agent, 'event_time'));
    agent.features.host.cluster.userEvent(name, null);
    this.#stage.count('user event');
    return name;
  }

  hasDelivered(host: Host, name: string): boolean {
    return this.#passed.get(host)?.get(name)?.isDelivered === true;
  }

  /** Events are sent around faults instead of as commands, which would make the other workloads' commands rarer. */
  onFault(fault: FaultName, victim: Host, forMs: Millis): void {
    const { world, random, hosts } = this.#stage;
    if (fault === 'wall clock step') this.#truth.lostStart(victim);
    if (fault === 'suspend') this.#truth.paused(world.now, victim, forMs);
    if (AGE_FAULTS.includes(fault)) {
      this.#truth.ageLost(forMs);
      this.#delayedUntil = Math.max(this.#delayedUntil, world.now + forMs + POLL_MS);
    }
    const host = hosts[random.below(hosts.length)];
    world.after(random.below(1_000), () => host?.isAwake && this.send(host));
  }

  onStart(agent: Agent): void {
    this.#truth.started(this.#stage.world.now, agent.host);
    repeat(agent.process.clock, POLL_MS, () => this.#poll(agent), agent.features.host.cluster.signal);
  }

  onLog({ host }: Agent, _level: string, text: string): void {
    if (!text?.startsWith(DELIVERY)) return;
    const name = text.slice(DELIVERY.length);
    if (!this.#sent.has(name)) return;
    const passed = this.#passed.get(host);
    const earlier = passed?.get(name);
    if (this.#truth.verdict(this.#stage.world.now, host, name) === 'must not run')
      this.#stage.fail('no-old-event', `${host.name} delivers ${name}, which was sent before its start`);
    this.#held.get(host)?.add(name);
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
    this.#truth.ended(host, how);
    if (process.snapshot?.isWritten !== true) {
      excuseUnsynced(passed);
      this.#truth.lostState(host, false);
    }
    if (how === 'restart') return;
    for (const event of passed.values()) event.isFromEarlierRun = true;
    this.#held.get(host)?.clear();
  }

  /** An event is lost legitimately only if all agents that had it have ended. */
  unsettled(): Violation | undefined {
    const { hosts, world } = this.#stage;
    for (const name of new Set([...this.#held.values()].flatMap((names) => [...names])))
      for (const host of hosts)
        if (!this.#held.get(host)?.has(name) && this.#truth.verdict(world.now, host, name) === 'must run')
          return { check: 'no-lost-event', text: `${host.name} never delivers ${name}` };
    return undefined;
  }

  finish(): void {
    const { hosts, world } = this.#stage;
    for (const name of this.#sent.keys())
      for (const host of hosts)
        this.#stage.count(`user event that a host ${this.#truth.verdict(world.now, host, name)}`);
  }

  #poll(agent: Agent): void {
    const passed = this.#passed.get(agent.host);
    if (passed === undefined) return;
    const { hosts, world } = this.#stage;
    if (statOf(agent, 'members') > 1 + statOf(agent, 'failed')) this.#truth.hasPeer(world.now, agent.host);
    else this.#truth.hasNoPeer(world.now, agent.host);
    const isGossiping = ({ agent: one }: Host) =>
      one?.running !== undefined && statOf(one, 'event_queue') > 0;
    if (world.now > this.#delayedUntil && !hosts.some(isGossiping)) this.#truth.gossipEnded(world.now);
    const time = passed.size < this.#sent.size ? statOf(agent, 'event_time') : 0;
    for (const [name, { ltime }] of this.#sent)
      if (ltime < time && !passed.has(name))
        passed.set(name, { isDelivered: false, isFromEarlierRun: false, isDurable: false });
    if (agent.process.snapshot?.isDurable) for (const event of passed.values()) event.isDurable = true;
  }
}

function excuseUnsynced(passed: Map<string, Passed>): void {
  for (const [name, { isDurable }] of passed) if (!isDurable) passed.delete(name);
}
