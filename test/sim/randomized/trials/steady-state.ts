import { hostPort } from '../../../../src/base/address.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import type { Random } from '../../../../src/base/random.ts';
import { leaveCodec, userEventCodec } from '../../../../src/serf/messages.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { PROFILES } from '../../../../src/swim/config.ts';
import type { SwimStatus } from '../../../../src/swim/delegate.ts';
import { suspicionBounds } from '../../../../src/swim/members/suspicion-timeout.ts';
import { encodeSuspect } from '../../../../src/swim/messages/messages.ts';
import type { Complain } from '../../checks/check.ts';
import { historyOf } from '../history.ts';
import type { Scenario } from '../scenario.ts';
import type { Stage } from '../stage.ts';

/**
 * Properties that a healthy cluster must satisfy within deadlines much shorter than the convergence bound:
 * - All members see the same tags.
 * - A false suspicion is refuted before it causes a failure.
 * - A death is reported early if several members confirm it, but not by an isolated member.
 * - The queues drain, and the network then becomes quiet.
 * Gossip is probabilistic, so a member may miss a message. A check that depends on a single message may
 * therefore fail once, but not repeatedly.
 */

/**
 * The maximum cluster size for the suspicion trials. In the local profile, about one message in nine misses a
 * node of such a cluster.
 */
const FEW_NODES = 5;
/** The number of attempts for a check that one missed message can fail. */
const TRIES = 5;
/** Health scores recover and gossip ends within this time. */
const SETTLED_MS = 60_000;
/**
 * The time from the last probe or message until all members have published the result: a few gossip
 * intervals.
 */
const GOSSIP_MS = 3_000;
/**
 * Probe intervals in addition to the worst-case round, because failed probes lengthen the prober's interval
 * (Lifeguard, LHA Probe).
 */
const STRETCHED_PROBES = 6;
/** A restart this short is not reported as a failure. */
const RESTART_MS = 1_000;
/** Neighbours have opened their liveness connections after this many probe intervals. */
const LINED_PROBES = 6;
/**
 * A fast failure check takes 2.5 probe timeouts or a little over a second, and makes two connection attempts.
 */
const INQUEST_TIMEOUTS = 5;
/** The partition heals this long before the first suspicion that it caused can expire. */
const EARLY_MS = 250;
/**
 * The limit for a member's datagrams per probe interval in an idle cluster. Pings and acks account for about
 * two.
 */
const QUIET_DATAGRAMS = 10;
const QUIET_PROBES = 10;
/** Gossip, and all the traffic that it triggers, ends within this time. */
const DRAINED_MS = 60_000;
const LOOK_EVERY_MS = 50;

export interface TrialParts {
  readonly scenario: Scenario;
  readonly stage: Stage;
  readonly random: Random;
  /** The time allowed for push/pull to deliver the updates that gossip missed. */
  readonly toldMs: Millis;
  readonly complain: (check: string) => Complain;
}

/** Every member sees the tags and the address that each other member advertises. */
export function sameView({ stage, toldMs, complain }: TrialParts): void {
  const differing = (): string[] => {
    // A node that lost a name conflict with its own earlier process is about to be restarted.
    const ended = stage.wanted.filter((node) => !node.isRunning);
    if (ended.length > 0) return ended.map(({ name }) => `${name} does not run`);
    const views = stage.wanted.map((node) => ({ name: node.name, stories: storiesOf(node) }));
    return views.flatMap(({ name: by, stories }) =>
      views.flatMap(({ name, stories: own }) => {
        const [seen, story] = [stories.get(name), own.get(name)];
        return seen === story ? [] : [`${by} sees ${name} as ${seen ?? 'unknown'}, it is ${story}`];
      }),
    );
  };
  const took = stage.cluster.world.runUntil(() => differing().length === 0, toldMs, LOOK_EVERY_MS * 5);
  if (took === undefined) complain('same-view')(differing().join('; '));
}

/**
 * A node that is paused until it is suspected, and then resumed, refutes the suspicion. No member reports it
 * as failed, and all suspicions end within the suspicion timeout (memberlist.md 3.5).
 */
export function falseAccusation(parts: TrialParts): void {
  const { stage, random, complain } = parts;
  const nodes = stage.wanted;
  if (nodes.length < 3 || nodes.length > FEW_NODES) return;
  const victim = nodes[random.below(nodes.length)] as SimNode;
  let why: string | undefined;
  for (let tries = 0; tries < TRIES; tries += 1) {
    if (!isSettled(parts)) return;
    why = accuse(parts, victim);
    if (why === undefined) return;
  }
  complain('refutation')(`${victim.name} ${why}, ${TRIES} times in a row`);
}

/** Provokes one false suspicion. Returns a description of the problem, or undefined if there was none. */
function accuse({ scenario, stage }: TrialParts, victim: SimNode): string | undefined {
  const { world } = stage.cluster;
  const others = stage.wanted.filter((node) => node !== victim);
  const failures = (): number =>
    others.reduce((sum, node) => sum + publishedOf(node, 'member-failed', victim.name), 0);
  const before = failures();
  const { minMs, maxMs } = suspicionBounds(PROFILES[scenario.profile], others.length + 1);
  victim.pause();
  const isSuspected = (): boolean => others.some((node) => statusOf(node, victim.name) === 'suspect');
  world.runUntil(isSuspected, maxMs, LOOK_EVERY_MS);
  victim.resume();
  const isRefuted = (): boolean => others.every((node) => statusOf(node, victim.name) === 'alive');
  const took = world.runUntil(isRefuted, maxMs + minMs, LOOK_EVERY_MS);
  if (failures() > before) return 'was reported failed though it went on in time';
  return took === undefined ? 'is suspected for ever though it lives' : undefined;
}

/**
 * No member reports a process as failed if it restarts within a second. If it stays down, most members report
 * it quickly, without a suspicion phase (memberlist.md 4.11).
 */
export function provenDeath(parts: TrialParts): void {
  const { scenario, stage, random, complain } = parts;
  const { probeIntervalMs, probeTimeoutMs } = PROFILES[scenario.profile];
  const nodes = stage.wanted;
  if (nodes.length < 2 || nodes.length > FEW_NODES) return;
  const victim = nodes[random.below(nodes.length)] as SimNode;
  const others = nodes.filter((node) => node !== victim);
  const { world } = stage.cluster;
  const reports = (): number[] => others.map((node) => publishedOf(node, 'member-failed', victim.name));
  // A member that flapped during the faults remains failed for handlers until it is stable.
  const isSteady = (): boolean => others.every(({ serf }) => !serf.peerHealth().flapping.has(victim.name));
  for (const returns of [true, false]) {
    if (!isSettled(parts)) return;
    world.runUntil(isSteady, victim.config.steadyMs, LOOK_EVERY_MS);
    world.run(LINED_PROBES * probeIntervalMs);
    const before = reports();
    victim.crash();
    if (returns) {
      world.run(RESTART_MS);
      victim.boot();
    }
    world.run(INQUEST_TIMEOUTS * probeTimeoutMs + GOSSIP_MS);
    const informed = reports().filter((count, i) => count > (before[i] as number)).length;
    if (returns ? informed > 0 : 2 * informed < others.length) {
      const what = returns ? `was back after ${RESTART_MS} ms` : 'is dead';
      complain('proven-death')(`${victim.name} ${what}, and has failed for ${informed} of ${others.length}`);
    }
  }
  victim.boot();
}

/**
 * A node that loses power is reported as failed long before the maximum suspicion timeout. Every member
 * probes it within 2n − 1 intervals (memberlist.md 4.1), and enough confirmations reduce the timeout to its
 * minimum (memberlist.md 4.5).
 */
export function confirmedDeath(parts: TrialParts): void {
  const { scenario, stage, random, complain } = parts;
  const nodes = stage.wanted;
  const profile = PROFILES[scenario.profile];
  if (nodes.length < 4 || nodes.length > FEW_NODES) return;
  const victim = nodes[random.below(nodes.length)] as SimNode;
  const others = nodes.filter((node) => node !== victim);
  const size = Math.max(...others.map((node) => [...node.swim.members.values()].length));
  const { minMs, maxMs, wanted } = suspicionBounds(profile, size);
  const probedMs = (2 * nodes.length - 1 + STRETCHED_PROBES) * profile.probeIntervalMs;
  const limitMs = Math.max(minMs, probedMs) + GOSSIP_MS;
  if (limitMs >= maxMs || wanted === 0 || wanted >= others.length || !isSettled(parts)) return;
  const { world } = stage.cluster;
  stage.perform({ type: 'crash', node: victim.name, disk: 'kept', powerLoss: true, newAddress: false });
  // A member that was just probed to verify a suspicion is declared dead immediately if it does not answer.
  const suspected = world.runUntil(
    () => others.some((node) => statusOf(node, victim.name) !== 'alive'),
    2 * probedMs,
    LOOK_EVERY_MS,
  );
  if (suspected === undefined) {
    complain('detection')(
      `${victim.name} is dead, and after ${Math.round(2 * probedMs)} ms nobody suspects it`,
    );
    return;
  }
  const isTold = (): boolean =>
    others.some((node) =>
      node.members().some(({ name, status }) => name === victim.name && status === 'failed'),
    );
  if (world.runUntil(isTold, limitMs, LOOK_EVERY_MS) !== undefined) return;
  const views = others.map((node) => `${node.name}: ${statusOf(node, victim.name) ?? 'unknown'}`).join(', ');
  complain('detection')(
    `${victim.name} is dead and failed for nobody ${Math.round(limitMs)} ms after the suspicion: ${views}`,
  );
}

/**
 * An isolated node receives no confirmations of its suspicions. It therefore declares no member dead before
 * the minimum suspicion timeout (memberlist.md 4.11).
 */
export function loneAccuser(parts: TrialParts): void {
  const { scenario, stage, random, complain } = parts;
  const nodes = stage.wanted;
  if (nodes.length < 3 || nodes.length > FEW_NODES || !isSettled(parts)) return;
  const alone = nodes[random.below(nodes.length)] as SimNode;
  const failures = (): number =>
    historyOf(alone).filter(({ event }) => event.type === 'member-failed').length;
  const before = failures();
  const { minMs } = suspicionBounds(PROFILES[scenario.profile], nodes.length);
  const { world } = stage.cluster;
  world.partition(separate([alone.address]), 'alone');
  const cutMs = PROFILES[scenario.profile].probeIntervalMs + minMs - EARLY_MS;
  world.run(cutMs);
  if (failures() > before)
    complain('lone-accuser')(`${alone.name}, cut off alone for ${cutMs} ms, has reported a member as failed`);
  world.heal('alone');
}

/**
 * A packet with an out-of-range Lamport time must not advance any clock to that time. A clock at its maximum
 * could not order new messages (serf.md 5).
 */
export function jumpGuard({ stage, complain }: TrialParts): void {
  const [liar, victim] = stage.wanted;
  if (liar === undefined || victim === undefined) return;
  const about = { ltime: Number.MAX_SAFE_INTEGER, node: liar.name };
  const event = { ltime: Number.MAX_SAFE_INTEGER, name: 'far', payload: null, coalesce: false };
  for (const message of [leaveCodec.encode({ ...about, prune: false }), userEventCodec.encode(event)])
    liar.swim.sendUser(victim.address, message, victim.name);
  stage.cluster.world.run(GOSSIP_MS);
  for (const node of stage.wanted) {
    const stats = node.serf.stats();
    for (const clock of ['member_time', 'event_time'])
      if (Number(stats.get(clock)) >= about.ltime)
        complain('far-times')(`one packet took the ${clock} of ${node.name} to ${stats.get(clock)}`);
  }
}

/** In an idle cluster, the broadcast queues drain (memberlist.md 4.7), unless a node has no peers. */
export function quietQueues({ stage, complain }: TrialParts): void {
  if (stage.cluster.running.length < 2) return;
  const waiting = (): string[] =>
    stage.cluster.running.flatMap((node) =>
      node.serf
        .loads()
        .flatMap(({ what, size }) =>
          GOSSIPED.has(what) && size > 0 ? [`${node.name}: ${size} in ${what}`] : [],
        ),
    );
  const took = stage.cluster.world.runUntil(() => waiting().length === 0, DRAINED_MS, LOOK_EVERY_MS * 5);
  if (took === undefined) complain('queues-drain')(waiting().join('; '));
}

/**
 * In an idle cluster, members send only what failure detection needs. No two members reply to each other
 * indefinitely, even if one suspects a member that both know to be dead.
 */
export function quietNetwork({ scenario, stage, complain }: TrialParts): void {
  const { running, world } = stage.cluster;
  accuseTheDead(stage);
  const sent = running.map(({ traffic }) => traffic.datagramsOut);
  world.run(QUIET_PROBES * PROFILES[scenario.profile].probeIntervalMs);
  for (const [i, { name, traffic }] of running.entries()) {
    const more = traffic.datagramsOut - (sent[i] as number);
    if (more > QUIET_PROBES * QUIET_DATAGRAMS)
      complain('quiet-network')(`${name} sent ${more} datagrams in ${QUIET_PROBES} probe intervals of calm`);
  }
}

/** Delivers an outdated suspicion to a member, as if it had been in flight when the death was announced. */
function accuseTheDead({ cluster }: Stage): void {
  const [accuser, other] = cluster.running;
  if (accuser === undefined || other === undefined) return;
  for (const { facts, incarnation, status } of accuser.swim.members.values()) {
    if (status !== 'dead' || statusOf(other, facts.name) !== 'dead') continue;
    const claim = encodeSuspect({ incarnation, node: facts.name, from: accuser.name });
    cluster.world.command(other.address, (now) => other.serf.datagram(now, accuser.address, claim));
  }
}

/** The names, as in `loads()`, of the queues that gossip drains. */
const GOSSIPED: ReadonlySet<string> = new Set(['intent queue', 'query queue', 'event queue', 'broadcasts']);

/** Runs until the cluster is stable. Returns false if a member is still unhealthy after `SETTLED_MS`. */
export function isSettled({ stage }: TrialParts): boolean {
  const well = (): boolean =>
    stage.wanted.every(
      (node) =>
        node.isRunning &&
        node.swim.healthScore === 0 &&
        stage.wanted.every(({ name }) => statusOf(node, name) === 'alive'),
    );
  return stage.cluster.world.runUntil(well, SETTLED_MS, LOOK_EVERY_MS * 5) !== undefined;
}

export function statusOf(node: SimNode, name: string): SwimStatus | undefined {
  return node.swim.members.get(name)?.status;
}

/** Returns the address and tags of each member, as a node sees them. */
function storiesOf(node: SimNode): ReadonlyMap<string, string> {
  return new Map(
    node.members().map(({ name, tags }) => {
      const facts = node.swim.members.get(name)?.facts;
      const pairs = [...tags].map(([key, value]) => `${key}=${value}`).sort();
      return [name, `${facts === undefined ? '?' : hostPort(facts.address)} ${pairs.join(',')}`];
    }),
  );
}

export function publishedOf(node: SimNode, type: string, name: string): number {
  return historyOf(node).filter(
    ({ event }) =>
      event.type === type && 'members' in event && event.members.some((member) => member.name === name),
  ).length;
}
