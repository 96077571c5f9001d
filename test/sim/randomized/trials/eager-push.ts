import { ascending, quantile } from '../../../../src/base/math.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { retransmitLimit } from '../../../../src/swim/scaling.ts';
import { historyOf } from '../history.ts';
import { isSettled, type TrialParts } from './steady-state.ts';

/** What a calm cluster owes to user events: speed, thrift, and a no to who sends too many. */

/** Less than any interval of gossip, and time for one step after the other around a ring. */
const AT_ONCE_MS = 60;
/** Rounds are over then, and credit for news is whole again. */
const REST_MS = 3_000;
/** A member that only an exchange of states has told of is missing on somebody's rings for a while. */
const TRIES = 3;
/** More than may be under way, with `PAYLOAD`. */
const FLOOD = 400;
const PAYLOAD = new Uint8Array(400);
/** Time for receipts to come, and far from their end. */
const RECEIPTS_MS = 500;
/** Events in each gossip interval of a trickle, and the intervals that are counted. */
const TRICKLE = 4;
const INTERVALS = 10;
/** For probes, receipts and the edges of the time that is counted. */
const BESIDE_ROUNDS = 1.4;
/** Among so many, news takes several hops. */
const MANY_NODES = 16;
/** Gossip intervals until half of them have an event of a stream: rounds take a little more than one. */
const STREAM_INTERVALS = 1.25;

/** An event is everywhere before any clock has ticked, by no more copies than Serf sends (memberlist.md 4.12). */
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

/** A steady trickle of events takes no more datagrams than rounds alone would (memberlist.md 4.12). */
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
  // The first ones use up the credit for a burst.
  const before = sentAfterEvents();
  const share = (sentAfterEvents() - before) / (nodes.length * INTERVALS * gossipNodes);
  if (share > BESIDE_ROUNDS) complain('trickle')(`it took ${share.toFixed(2)} times the datagrams of rounds`);
}

/** In a stream from all members, an event does not wait a whole pause at each hop (memberlist.md 4.12). */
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

/** Who sends more than anybody has read is refused, and may go on as soon as they have (serf.md 9.3). */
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
