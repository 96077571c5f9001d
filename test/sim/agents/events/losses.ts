import type { Millis } from '../../../../src/base/machine.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import type { Agent, AgentEnd } from '../agent.ts';
import { addressesOf, cutFor } from '../faults.ts';
import type { Host } from '../host.ts';
import { pick, type Stage, upTo, type Violation } from '../stage.ts';
import { isFormed, type TrialOptions } from '../trial.ts';
import type { Action, Workload } from '../workload.ts';

const HANDLERS = { plain: {}, catches: { catch_up: true } };
/** Each host that passes an event on rounds its age down. */
const ROUNDING_MS: Millis = 5_000;
/** A power cut undoes the record of the events that have arrived within this time. */
const UNSYNCED_MS: Millis = 1_500;
/** More events than a push/pull carries. */
export const FLOOD_EVENTS = 530;
const POLL_MS: Millis = 100;

interface HostRecord {
  /** When each handler has succeeded with each payload, by `HANDLER PAYLOAD`. */
  readonly successes: Map<string, Millis>;
  /** When the agent started, other than by `reeve restart` or after a crash of its own. */
  bootedAt: Millis;
  hasEnded: boolean;
  readonly crashes: Millis[];
}

/**
 * Checks the promise of events with overlapping stops, rolling reboots and power cuts. Each handler succeeds with each event,
 * or its host reports the loss. Without `catch_up`, it runs no event of its host's downtime. No report is a false alarm.
 */
export class LossWorkload implements Workload {
  readonly commands: Readonly<Record<string, Action>> = {
    'user event': (host) => this.send(host),
    'simultaneous events': ({ stage }) => {
      for (const host of stage.hosts) this.send(host);
    },
    'overlapping stops': this.#alone((first, forMs) => this.#overlappingStops(first, forMs)),
    'two stops during a partition': this.#alone((host) => this.stopTwiceInPartition(host)),
    'rolling reboot': this.#alone((absent) => this.#rollingReboot(absent)),
    'power cut': this.#alone((host, forMs) => this.#outage(host, forMs, () => host.losePower(forMs))),
    'killed agent': this.#alone((host, forMs) => this.#outage(host, forMs, () => host.crash(forMs))),
    'long absence': this.#alone((host) => this.#longAbsence(host)),
  };
  readonly #stage: Stage;
  readonly #records = new Map<Host, HostRecord>();
  /** When each payload was sent. */
  readonly #sent = new Map<string, Millis>();

  constructor(stage: Stage) {
    this.#stage = stage;
    stage.scripts.set('on-event', ({ agent: { host }, args: [handler = ''], input }) => {
      const payload = Buffer.from(input).toString().trim();
      this.#checkRun(host, handler, payload);
      const succeed = () => this.#recordOf(host).successes.set(`${handler} ${payload}`, stage.world.now);
      return { tookMs: upTo(stage.random, [5, 300]), onEnd: (isComplete) => isComplete && succeed() };
    });
    const blocks = Object.entries(HANDLERS).map(([name, keys]) => [
      name,
      { command: ['on-event', name], events: ['user:purge'], ...keys },
    ]);
    for (const host of stage.hosts) {
      Object.assign(host, { keepsSnapshot: true, keepsLostEvents: true, anchors: stage.hosts });
      host.config['handlers'] = Object.fromEntries(blocks);
      this.#records.set(host, { successes: new Map(), bootedAt: 0, hasEnded: false, crashes: [] });
    }
  }

  /** As the manual demands, a host sends only while it has a peer. */
  send({ agent, isAwake }: Host): void {
    if (!isAwake || agent?.isExiting !== false || !hasPeer(agent)) return;
    const payload = `p${this.#sent.size + 1}`;
    this.#sent.set(payload, this.#stage.world.now);
    agent.features.host.cluster.userEvent('purge', Buffer.from(payload), { coalesce: false });
  }

  /** The host passes the Lamport time of an isolated sender's event, and stops twice before that event can reach it. */
  stopTwiceInPartition(host: Host): void {
    const [isolated, sender] = this.#others(host) as [Host, Host];
    cutFor(this.#stage, 20_000, separate(addressesOf([isolated])));
    for (const from of [isolated, sender, sender]) this.send(from);
    this.#stage.endAfter(2_000, () => {
      host.stop(1_000);
      this.#stopAgain(host, host.agent, 1_000);
    });
  }

  /** From now on, the hosts return through their saved peers alone. */
  isReady(): boolean {
    for (const host of this.#stage.hosts) host.anchors = [];
    return true;
  }

  onStart({ host }: Agent): void {
    const record = this.#recordOf(host);
    if (record.hasEnded) record.bootedAt = this.#stage.world.now;
    record.hasEnded = false;
  }

  onEnd({ host }: Agent, how: AgentEnd): void {
    const record = this.#recordOf(host);
    if (how === 'exit' || how === 'power-loss') record.hasEnded = true;
    if (how === 'crash' || how === 'power-loss') record.crashes.push(this.#stage.world.now);
  }

  unsettled(): Violation | undefined {
    for (const host of this.#stage.hosts)
      for (const handler of Object.keys(HANDLERS)) {
        const found = this.#judge(host, handler);
        if (found !== undefined) return found;
      }
    return undefined;
  }

  finish(): void {
    for (const host of this.#stage.hosts) {
      const { events, unlisted } = lostOn(host, 'plain');
      for (const { cause } of events) this.#stage.count(`event that is listed as ${cause}`);
      if (unlisted > 0) this.#stage.count('host with a gap');
    }
  }

  #judge(host: Host, handler: string): Violation | undefined {
    const { successes, crashes } = this.#recordOf(host);
    const { events, unlisted } = lostOn(host, handler);
    const who = `handler ${handler} on ${host.name}`;
    const silent = [...this.#sent.keys()].filter(
      (payload) =>
        !successes.has(`${handler} ${payload}`) && !events.some((lost) => lost.payload === payload),
    );
    if (silent.length > 0 && unlisted === 0)
      return { check: 'no-silent-loss', text: `${who} neither runs nor lists ${silent}` };
    if (silent.length === 0 && unlisted > 0) return { check: 'no-false-alarm', text: `${who} reports a gap` };
    const alarm = events.find(({ payload }) => {
      const ranAt = successes.get(`${handler} ${payload}`);
      return ranAt !== undefined && !crashes.some((at) => Math.abs(at - ranAt) < UNSYNCED_MS);
    });
    return alarm && { check: 'no-false-alarm', text: `${who} has run ${alarm.payload}, but lists it` };
  }

  #checkRun(host: Host, handler: string, payload: string): void {
    const sentAt = this.#sent.get(payload) ?? 0;
    if (handler === 'plain' && sentAt + ROUNDING_MS < this.#recordOf(host).bootedAt)
      this.#stage.fail('no-missed-run', `${host.name} runs ${payload}, which was sent while it was down`);
  }

  #recordOf(host: Host): HostRecord {
    return this.#records.get(host) as HostRecord;
  }

  /** Starts a story only while no other is running, so that some host always knows of each event. */
  #alone(story: Action): Action {
    return (host, forMs) => {
      const { world, healsAt } = this.#stage;
      if (isFormed(this.#stage) && world.now > healsAt) story(host, forMs);
    };
  }

  #sendAfter(ms: Millis, senders: readonly Host[]): void {
    this.#stage.endAfter(ms, () => {
      for (const sender of senders) this.send(sender);
    });
  }

  #others(host: Host): Host[] {
    return this.#stage.hosts.filter((other) => other !== host);
  }

  #outage(host: Host, forMs: Millis, begin: () => void): void {
    const { random } = this.#stage;
    // An event that the host has just sent must have left it.
    this.#stage.endAfter(POLL_MS, begin);
    for (const share of [0.1, random.float(), 1])
      this.#sendAfter(POLL_MS + share * forMs, [pick(random, this.#others(host))]);
  }

  /** Three hosts stop at about the same time. Each may stop again as soon as it has met a peer. */
  #overlappingStops(first: Host, forMs: Millis): void {
    const { random, hosts } = this.#stage;
    const stopping = [first, ...this.#others(first).slice(0, 2)];
    for (const host of stopping)
      this.#stage.endAfter(upTo(random, [3_000]), () => {
        host.stop(upTo(random, [forMs]));
        if (random.below(2) === 0) this.#stopAgain(host, host.agent, forMs);
      });
    for (let count = 0; count < 8; count += 1)
      this.#sendAfter(upTo(random, [4_000, forMs]), [pick(random, hosts), pick(random, hosts)]);
  }

  #stopAgain(host: Host, stopped: Agent | undefined, forMs: Millis): void {
    const { agent, isAwake } = host;
    const isBack = agent !== undefined && agent !== stopped && isAwake && hasPeer(agent);
    if (isBack) host.stop(upTo(this.#stage.random, [forMs]));
    else this.#stage.endAfter(POLL_MS, () => this.#stopAgain(host, stopped, forMs));
  }

  /** One host is off while an event is sent, and all others then reboot or lose power in turn. */
  #rollingReboot(absent: Host): void {
    const turnMs = 20_000;
    const others = this.#others(absent);
    absent.stop(turnMs * (others.length + 1));
    this.#sendAfter(turnMs / 2, others.slice(0, 1));
    const losesPower = this.#stage.random.below(2) === 0;
    for (const [at, host] of others.entries())
      this.#stage.endAfter(turnMs * (at + 1), () => (losesPower ? host.losePower(3_000) : host.stop(3_000)));
  }

  /** One host is off during more events than its peers remember. The event for its handlers may be among the forgotten. */
  #longAbsence(absent: Host): void {
    const [sender] = this.#others(absent) as [Host];
    absent.stop(60_000);
    if (this.#stage.random.below(2) === 0) this.#sendAfter(10_000, [sender]);
    for (let count = 0; count < FLOOD_EVENTS; count += 1)
      this.#stage.endAfter(15_000 + 20 * count, () => {
        if (sender.isAwake) sender.agent?.features.host.cluster.userEvent('tick', null, { coalesce: false });
      });
  }
}

function hasPeer({ features }: Agent): boolean {
  return features.host.cluster.members().filter(({ status }) => status === 'alive').length > 1;
}

function lostOn({ agent }: Host, name: string) {
  return (agent as Agent).features.operations['handler-lost']({ name });
}

export const LOSS_TRIAL: TrialOptions = {
  hosts: 4,
  workloads: [(stage) => new LossWorkload(stage)],
  faults: ['reeve restart', 'reload'],
  faultPeriodMs: 150_000,
  faultLengthsMs: [2_000, 8_000, 20_000],
  maxGapsMs: [1_000, 10_000],
  isNetworkIdeal: true,
};
