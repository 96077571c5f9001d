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
 * What a calm cluster owes within a time of its own, much shorter than the one for convergence: the same view of everybody's
 * tags, a false accusation taken back before it does harm, a death told early because several confirm it, none by one who
 * hears nobody, queues that run empty, and silence then. Gossip is a matter of chance: a member may miss one message, so what
 * depends on a single one may fail, but not again and again.
 */

/** Nodes in the trials of suspicion; in the local profile about one message in nine misses one of so many. */
const FEW_NODES = 5;
/** Tries of what one missed message spoils. */
const TRIES = 5;
/** Health scores have recovered, and gossip has passed, after this long. */
const SETTLED_MS = 60_000;
/** From the last probe or message until everybody has published it: a few gossip intervals. */
const GOSSIP_MS = 3_000;
/** Probe intervals beyond the worst round, in which failed probes stretch the prober's own (Lifeguard, LHA Probe). */
const STRETCHED_PROBES = 6;
/** A restart that nobody notices. */
const RESTART_MS = 1_000;
/** After so many probe intervals neighbours hold their lifelines. */
const LINED_PROBES = 6;
/** An inquest takes two and a half probe timeouts or a little over a second, and knocks twice. */
const INQUEST_TIMEOUTS = 5;
/** A cut ends so long before the first suspicion that began with it can be over. */
const EARLY_MS = 250;
/** Datagrams that a member sends at most in a quiet cluster, for each probe interval: pings and acks, about two. */
const QUIET_DATAGRAMS = 10;
const QUIET_PROBES = 10;
/** Gossip, and everything it starts, runs dry within this. */
const DRAINED_MS = 60_000;
const LOOK_EVERY_MS = 50;

export interface TrialParts {
  readonly scenario: Scenario;
  readonly stage: Stage;
  readonly random: Random;
  /** How long what gossip missed may take to come by state exchanges. */
  readonly toldMs: Millis;
  readonly complain: (check: string) => Complain;
}

/** Everybody sees the tags and the address that each member gives itself. */
export function sameView({ stage, toldMs, complain }: TrialParts): void {
  const differing = (): string[] => {
    // Who lost its name to its own past is about to be started again.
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
 * A node that stands still until somebody suspects it, and then goes on, hears of it and refutes: nobody reports it
 * failed, and within a suspicion's time nobody suspects it any more (memberlist.md 3.5).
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

/** What went wrong with one false accusation, or undefined. */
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
 * A process that is back after a second has failed for nobody, and one that stays away has failed for most soon, without
 * being suspected first (memberlist.md 4.11).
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
  // A member that came and went in the chaos has failed for handlers already, until it is steady.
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
 * A node without power is reported failed by somebody long before the longest suspicion is over: everybody probes it within
 * 2n − 1 intervals (memberlist.md 4.1), and enough accusers shorten the suspicion to its minimum (memberlist.md 4.5).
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
  // Who was just asked whether an accusation is true is dead at once when it does not answer.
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
 * Who is cut off alone hears no other member say that it misses somebody too. So it declares nobody dead before the
 * shortest suspicion is over (memberlist.md 4.11).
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
 * One packet with a Lamport time that nobody counts up to leads nobody there: at the end of all numbers nothing new can be
 * told (serf.md 5).
 */
export function farTimes({ stage, complain }: TrialParts): void {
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

/** When nothing happens any more, nothing waits to be told any more (memberlist.md 4.7), unless there is nobody to tell. */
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
 * Then nobody sends more than it needs to look after the others: no two members answer each other for ever, not even when one
 * accuses a member of whose death both know.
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

/** A suspicion that is out of date reaches a member, as when it and the news of the death have crossed. */
function accuseTheDead({ cluster }: Stage): void {
  const [accuser, other] = cluster.running;
  if (accuser === undefined || other === undefined) return;
  for (const { facts, incarnation, status } of accuser.swim.members.values()) {
    if (status !== 'dead' || statusOf(other, facts.name) !== 'dead') continue;
    const claim = encodeSuspect({ incarnation, node: facts.name, from: accuser.name });
    cluster.world.command(other.address, (now) => other.serf.datagram(now, accuser.address, claim));
  }
}

/** Queues that gossip empties; the names of their loads. */
const GOSSIPED: ReadonlySet<string> = new Set(['intent queue', 'query queue', 'event queue', 'broadcasts']);

/** Lets the cluster come to rest; false when somebody is not well by then. */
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

/** What the gossip of a node holds a member for. */
export function statusOf(node: SimNode, name: string): SwimStatus | undefined {
  return node.swim.members.get(name)?.status;
}

/** Address and tags of each member, as a node sees them. */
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
