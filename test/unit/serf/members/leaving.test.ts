import { describe, expect, it, vi } from 'vitest';
import { SERF_DEFAULTS } from '../../../../src/serf/config.ts';
import { Leaving } from '../../../../src/serf/members/leaving.ts';
import { leaveCodec } from '../../../../src/serf/messages.ts';
import { ownVersions } from '../../../../src/swim/members/versions.ts';
import { type BenchOptions, facts } from '../../../support/machines/serf-parts.ts';
import { CLOCK, EPHEMERAL_WEB, steppedNode, WEB } from './stepped-node.ts';

const { broadcastTimeoutMs: TIMEOUT_MS, leavePropagateDelayMs: PROPAGATE_MS } = SERF_DEFAULTS;

const CONFIRMATION = { ping() {}, exchange() {}, abort() {} };

/** A node with the failed Serf agent `db`, and optionally the live peer `web`. */
function setup(peer?: 'reeve' | 'serf', options: BenchOptions = {}) {
  const [leave, expedite, sendUser, add] = [vi.fn(), vi.fn(), vi.fn(), vi.fn()];
  const outcomes: string[] = [];
  const node = steppedNode({
    ...options,
    port: { leave, expedite, sendUser, ...options.port },
    effects: { settle: (id, { type }) => void outcomes.push(`${id} ${type}`) },
  });
  const { context, table } = node;
  table.add(facts('db', 2), 'failed');
  if (peer) table.add(peer === 'serf' ? WEB : { ...WEB, vsn: ownVersions(context.config.swim) }, 'alive');
  const leaving = new Leaving(context, node.statuses, { add }, CONFIRMATION);
  return {
    ...node,
    leaving,
    outcomes,
    expedite,
    sendUser,
    swimLeaves: leave.mock.calls,
    broadcast: () => leaveCodec.decode(add.mock.calls[0][1]),
    warnings: () => node.log.filter(({ level }) => level === 'WARN').length,
    start() {
      context.state = 'leaving';
      leaving.leave(0, 1, false);
    },
    finishBroadcast(now: number) {
      add.mock.calls[0][2]();
      node.wake(now);
    },
    finishSwim: (now: number, type: 'done' | 'timeout') =>
      context.operations.settled(now, leave.mock.calls[0][1], { type }),
  };
}

describe('a graceful leave', () => {
  it('broadcasts the intent, leaves in SWIM, and ends after the propagation delay', () => {
    const node = setup('reeve');
    node.start();
    node.wake(5);
    expect(node.broadcast()).toEqual({ node: 'me', ltime: CLOCK, prune: false, willReturn: true });
    expect([node.swimLeaves.length, node.expedite.mock.calls.length]).toEqual([0, 1]);
    node.finishBroadcast(10);
    node.finishSwim(20, 'done');
    node.wake(19 + PROPAGATE_MS);
    expect(node.outcomes).toEqual([]);
    node.wake(20 + PROPAGATE_MS);
    node.leaving.abort();
    expect([node.outcomes, node.context.state, node.warnings()]).toEqual([['1 done'], 'left', 0]);
  });

  it.each([
    ['has no peer store', { peerStore: undefined }],
    ['is ephemeral', { port: { self: { facts: EPHEMERAL_WEB } } }],
  ])('announces no return if the node %s', (_, options) => {
    const node = setup('reeve', options);
    node.start();
    expect(node.broadcast().willReturn).toBeUndefined();
  });

  it('leaves in SWIM at once if no peer is alive', () => {
    const node = setup();
    node.start();
    expect(node.swimLeaves).toHaveLength(1);
  });

  it('gives a Serf peer several gossip rounds to relay the intent', () => {
    const node = setup('serf');
    node.start();
    node.finishBroadcast(0);
    node.wake(node.context.config.swim.gossipIntervalMs);
    expect(node.swimLeaves).toHaveLength(0);
    node.wake(TIMEOUT_MS - 1);
    expect(node.swimLeaves).toHaveLength(1);
  });

  it('warns about each timeout, and is not shortened by a late broadcast', () => {
    const node = setup('serf');
    node.start();
    node.wake(TIMEOUT_MS);
    node.finishSwim(TIMEOUT_MS, 'timeout');
    node.finishBroadcast(TIMEOUT_MS);
    expect([node.outcomes, node.warnings()]).toEqual([[], 2]);
    node.wake(TIMEOUT_MS + PROPAGATE_MS);
    expect(node.outcomes).toEqual(['1 done']);
  });

  it('logs no timeout if it is aborted while it waits for SWIM', () => {
    const node = setup();
    node.start();
    node.leaving.abort();
    node.finishSwim(0, 'timeout');
    expect([node.outcomes, node.warnings()]).toEqual([['1 aborted'], 0]);
  });
});

describe('a force-leave', () => {
  it.each([
    [false, true],
    [true, undefined],
  ])('ends when its intent has been sent (prune: %s)', (prune, isGone) => {
    const node = setup('reeve');
    node.leaving.remove(0, 2, 'db', prune);
    node.wake(TIMEOUT_MS - 1);
    expect([node.broadcast(), node.outcomes]).toEqual([{ node: 'db', ltime: CLOCK, prune, isGone }, []]);
    node.finishBroadcast(TIMEOUT_MS - 1);
    expect([node.outcomes, node.warnings()]).toEqual([['2 done'], 0]);
  });

  it('times out once, even if its intent is sent later', () => {
    const node = setup('reeve');
    node.leaving.remove(0, 2, 'db', false);
    node.wake(TIMEOUT_MS);
    node.finishBroadcast(TIMEOUT_MS);
    expect(node.outcomes).toEqual(['2 timeout']);
  });

  it('ends at once if no peer is alive', () => {
    const node = setup();
    node.leaving.remove(0, 2, 'unknown', false);
    expect(node.outcomes).toEqual(['2 done']);
  });

  it('of the only live peer logs a warning, and is still sent to that peer', () => {
    const node = setup('reeve');
    node.leaving.remove(0, 2, 'web', false);
    node.wake(0);
    expect(node.log).toMatchObject([{ level: 'WARN', fields: { member: 'web' } }]);
    expect([node.broadcast().node, node.sendUser.mock.calls.length]).toEqual(['web', 1]);
  });

  it('is refused if too many force-leaves are pending', () => {
    const { context, statuses } = setup('reeve');
    statuses.leaveIntent = () => true;
    const leaving = new Leaving(context, statuses, { add() {} }, CONFIRMATION);
    expect(() => {
      for (let id = 0; id < 2_000; id += 1) leaving.remove(0, id, 'db', false);
    }).toThrow(expect.objectContaining({ code: 'ERR_REMOVAL_BUSY' }));
  });
});

it('settles each pending operation once when the node stops', () => {
  const node = setup('reeve');
  node.leaving.remove(0, 2, 'db', false);
  node.start();
  node.leaving.abort();
  node.wake(TIMEOUT_MS);
  expect(node.outcomes).toEqual(['2 aborted', '1 aborted']);
});
