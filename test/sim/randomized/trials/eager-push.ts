import { ascending, quantile } from '../../../../src/base/math.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { retransmitLimit } from '../../../../src/swim/scaling.ts';
import { historyOf } from '../history.ts';
import { isSettled, type TrialParts } from './steady-state.ts';

/**
 * Checks user events in a healthy cluster: their latency, their traffic, and backpressure on a sender that
 * floods.
 */

/** Shorter than any gossip interval, but long enough for consecutive hops around a ring. */
const AT_ONCE_MS = 60;
/** After this time, periodic gossip has ended and the send budget for eager push is full again. */
const REST_MS = 3_000;
/** A member that was learned only through push/pull is missing from some nodes' rings for a while. */
const TRIES = 3;
/** More events of the size of `PAYLOAD` than may be in flight. */
const FLOOD = 400;
const PAYLOAD = new Uint8Array(400);
/** Long enough for receipts to arrive, and well below their timeout. */
const RECEIPTS_MS = 500;
/** The number of events per gossip interval in a trickle, and the number of intervals that are measured. */
const TRICKLE = 4;
const INTERVALS = 10;
/** Allows for probes, receipts and the boundaries of the measured period. */
const BESIDE_ROUNDS = 1.4;
/** In a cluster of this size, a broadcast takes several hops. */
const MANY_NODES = 16;
/**
 * The limit for an event's median latency in a stream, in gossip intervals. Periodic gossip takes slightly
 * more than one.
 */
const STREAM_INTERVALS = 1.25;

/**
 * An event reaches all members before the next gossip tick, with no more copies than Serf sends
 * (memberlist.md 4.12).
 */
export function quickNews(parts: TrialParts): void {
  const { stage, random, complain } = parts;
  const { world } = stage.cluster;
  const nodes = stage.wanted;
  if (nodes.length < 2 || !isSettled(parts)) return;
  const repeats = (): number => sum(nodes, ({ serf }) => serf.counters.get('drop:event-duplicate') ?? 0);
  const most = sum(nodes, ({ config, serf }) =>
    retransmitLimit(config.swim.retransmitMult, serf.members().length),
  );
  let why = '';
  for (let tries = 0; tries < TRIES; tries += 1) {
    world.run(REST_MS);
    const before = repeats();
    const name = stage.tell(nodes[random.below(nodes.length)] as SimNode);
    world.run(AT_ONCE_MS);
    const late = nodes.filter(
      (node) => !historyOf(node).some(({ event }) => 'name' in event && event.name === name),
    );
    if (late.length > 0)
      why = `has not reached ${late.map((node) => node.name).join(' ')} after ${AT_ONCE_MS} ms`;
    else if (repeats() - before > most + 1) why = `was heard again ${repeats() - before} times`;
    else return;
  }
  complain('quick-news')(`${TRIES} times in a row an event ${why}`);
}

/**
 * A steady trickle of events takes no more datagrams than periodic gossip alone would (memberlist.md 4.12).
 */
export function trickle(parts: TrialParts): void {
  const { scenario, stage, complain } = parts;
  const nodes = stage.wanted;
  const [sender] = nodes;
  if (sender === undefined || scenario.profile !== 'lan' || !isSettled(parts)) return;
  const { gossipIntervalMs, gossipNodes } = sender.config.swim;
  const sentAfterEvents = (): number => {
    for (let i = 0; i < TRICKLE * INTERVALS; i += 1) {
      sender.userEvent(stage.mark('e'), null);
      stage.cluster.world.run(gossipIntervalMs / TRICKLE);
    }
    return sum(nodes, ({ traffic }) => traffic.datagramsOut);
  };
  stage.cluster.world.run(REST_MS);
  // The first events use up the send budget for bursts.
  const before = sentAfterEvents();
  const share = (sentAfterEvents() - before) / (nodes.length * INTERVALS * gossipNodes);
  if (share > BESIDE_ROUNDS) complain('trickle')(`it took ${share.toFixed(2)} times the datagrams of rounds`);
}

/**
 * When all members send a stream of events, an event does not wait for a full pause at each hop
 * (memberlist.md 4.12).
 */
export function streamFromAll(parts: TrialParts): void {
  const { scenario, stage, complain } = parts;
  if (stage.wanted.length < MANY_NODES || scenario.profile !== 'lan' || !isSettled(parts)) return;
  const { world } = stage.cluster;
  const { gossipIntervalMs } = (stage.wanted[0] as SimNode).config.swim;
  let median = 0;
  for (let tries = 0; tries < TRIES; tries += 1) {
    world.run(REST_MS);
    const sentAt = new Map<string, number>();
    for (let i = 0; i < 2 * TRICKLE * INTERVALS; i += 1) {
      const name = stage.mark('e');
      sentAt.set(name, world.now);
      stage.wanted[i % stage.wanted.length]?.userEvent(name, null);
      world.run(gossipIntervalMs / TRICKLE / 2);
    }
    world.run(REST_MS);
    const took = stage.wanted.flatMap(historyOf).flatMap(({ event, at }) => {
      const from = event.type === 'user' ? sentAt.get(event.name) : undefined;
      return from === undefined ? [] : [at - from];
    });
    median = quantile(ascending(took), 0.5) ?? Number.POSITIVE_INFINITY;
    if (median <= STREAM_INTERVALS * gossipIntervalMs) return;
  }
  complain('stream')(`${TRIES} times in a row half of its events took longer than ${median.toFixed(0)} ms`);
}

/**
 * A sender with too many unread events is rejected, and may continue once other members have read them
 * (serf.md 9.3).
 */
export function flood(parts: TrialParts): void {
  const { stage, complain } = parts;
  const [sender, other] = stage.wanted;
  if (sender === undefined || other === undefined || !isSettled(parts)) return;
  let taken = 0;
  while (taken < FLOOD && sender.userEvent(stage.mark('e'), PAYLOAD)) taken += 1;
  if (taken === FLOOD) complain('flood')(`${sender.name} took ${FLOOD} large events at one instant`);
  stage.cluster.world.run(RECEIPTS_MS);
  if (!sender.userEvent(stage.mark('e'), null))
    complain('flood')(`${sender.name} refuses events though all are read`);
}

function sum(nodes: readonly SimNode[], count: (node: SimNode) => number): number {
  return nodes.reduce((all, node) => all + count(node), 0);
}
