import { describe, expect, it } from 'vitest';
import { restoredConfigOf, Snapshot, stamped } from '../../../../src/serf/snapshot/snapshot.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf, type SerfNode, serfCluster } from '../../../support/machines/serf-node.ts';

const MINUTE = 60_000;
const SETTINGS = { recordSnapshot: true, tags: { role: 'web' }, reconnectTimeoutMs: 10 * MINUTE };

/** A cluster in which n3 has failed. `stop` and `start` restart n2 from its snapshot. */
function withFailure() {
  const world = new World(1);
  const [a, b, c] = serfCluster(world, 3, SETTINGS) as [SerfNode, SerfNode, SerfNode];
  world.kill(c.address);
  world.runUntil(() => [a, b].every((node) => node.member('n3')?.status === 'failed'), MINUTE);
  const stop = (how: 'kill' | 'leave'): void => {
    if (how === 'leave') b.run((now, id) => b.serf.leave(now, id));
    world.run(3_000);
    world.kill(b.address);
  };
  /** The snapshot's lines are compacted first, to check that compaction loses no state. */
  const start = (secondsAfterFailure = 5, lines = b.records): SerfNode => {
    const [written, compacted] = [new Snapshot(false), new Snapshot(false)];
    for (const line of lines) written.apply(stamped(line, 0));
    for (const line of written.lines()) compacted.apply(line);
    return addSerf(world, 'n2', 2, { ...SETTINGS, ...restoredConfigOf(compacted, secondsAfterFailure) });
  };
  const forceLeave = (prune: boolean): void => {
    a.run((now, id) => a.serf.forceLeave(now, id, 'n3', prune));
    world.run(MINUTE);
  };
  return { world, a, b, stop, start, forceLeave };
}

describe.each(['kill', 'leave'] as const)('an agent restarted after a %s', (how) => {
  it('lists a failed member with its tags and emits no event for it', () => {
    const { world, a, stop, start } = withFailure();
    stop(how);
    const again = start();
    const { agent: _agent, ...failed } = a.member('n3')!;
    expect(again.member('n3')).toEqual(failed);
    again.join(a);
    world.run(MINUTE);
    expect([again.member('n3'), again.eventTypes('n3')]).toEqual([failed, []]);
  });

  it('reaps the member at the original time', () => {
    const { world, a, stop, start } = withFailure();
    stop(how);
    const again = start(9 * 60);
    again.join(a);
    world.run(1.5 * MINUTE);
    expect([again.member('n3'), again.eventTypes('n3')]).toEqual([undefined, ['member-reap']]);
  });

  it('does not list a member whose reconnect timeout has expired', () => {
    const { stop, start } = withFailure();
    stop(how);
    expect(start(11 * 60).member('n3')).toBeUndefined();
  });

  it('reports the return of the member', () => {
    const { world, a, stop, start } = withFailure();
    stop(how);
    const again = start();
    again.join(a);
    addSerf(world, 'n3', 3);
    world.run(MINUTE);
    expect([again.member('n3')?.status, again.eventTypes('n3')]).toEqual(['alive', ['member-join']]);
  });

  it.each([false, true])('does not list a member that was force-left before (prune: %s)', (prune) => {
    const { stop, start, forceLeave } = withFailure();
    forceLeave(prune);
    stop(how);
    expect(start().member('n3')).toBeUndefined();
  });

  it.each([
    [false, 'left'],
    [true, undefined],
  ])('learns of a force-leave during its downtime (prune: %s)', (prune, status) => {
    const { world, a, stop, start, forceLeave } = withFailure();
    stop(how);
    forceLeave(prune);
    const again = start();
    again.join(a);
    world.run(5_000);
    expect([again.member('n3')?.status, a.member('n3')?.status]).toEqual([status, status]);
  });
});

describe('remembered failures', () => {
  it.each([
    ['after', 120, 'left'],
    ['before', 5, 'failed'],
  ])('end only on a later force-leave that a new host reports (%s the failure)', (_, ageSeconds, status) => {
    const { world, a, stop, start, forceLeave } = withFailure();
    stop('kill');
    forceLeave(false);
    const late = addSerf(world, 'late', 9);
    late.join(a);
    world.run(5_000);
    world.kill(a.address);
    const again = start(ageSeconds);
    again.join(late);
    world.run(5_000);
    expect(again.member('n3')?.status).toBe(status);
  });

  it('do not include a member that was reaped', () => {
    const { world, stop, start } = withFailure();
    world.run(11 * MINUTE);
    stop('kill');
    expect(start().member('n3')).toBeUndefined();
  });

  it('are read from the snapshot of an older release, which has no tags', () => {
    const { stop, start } = withFailure();
    stop('kill');
    const again = start(5, ['alive: n2 127.0.0.2:7946', '# failed: n3 127.0.0.3:7946']);
    expect(again.member('n3')).toMatchObject({ status: 'failed', tags: new Map() });
  });

  it('do not make an agent that left contact its old cluster', () => {
    const { world, a, stop, start } = withFailure();
    stop('leave');
    world.kill(a.address);
    const again = start();
    const returned = addSerf(world, 'n3', 3);
    world.run(20 * MINUTE);
    expect([again.view(), returned.view()]).toEqual([['n2:alive'], ['n3:alive']]);
  });

  it('are not carried into another cluster after a leave', () => {
    const { world, stop, start } = withFailure();
    stop('leave');
    const again = start();
    again.join(addSerf(world, 'other', 9));
    world.run(5_000);
    expect(again.view()).toEqual(['n2:alive', 'other:alive']);
  });
});
