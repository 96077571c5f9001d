import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { MemberEventType, MemberInfo } from '../../../src/events/event.ts';
import { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import { separate } from '../../../src/sim/world/network/conditions.ts';
import { Revivals } from '../../../src/swim/members/revivals.ts';
import { watchWith } from '../checks/watch.ts';
import { formed } from '../randomized/operators.ts';
import { PROPAGATION_MS } from './facts.ts';
import { Oracle } from './oracle.ts';
import { tryCell } from './trial.ts';

type Change = (member: SimNode, cluster: SimCluster) => unknown;

/** Changes n2 while n4 is cut off. `before` is the record of n2 from before the change. */
function rig(change: Change) {
  const cluster = new SimCluster({ seed: 1 });
  const complaints: string[] = [];
  const oracle = new Oracle(cluster, (text) => complaints.push(text));
  watchWith(cluster, [oracle], 500);
  const [observer, member, , away] = formed(cluster, 4) as [SimNode, SimNode, SimNode, SimNode];
  cluster.world.run(2 * PROPAGATION_MS);
  const before = member.serf.localMember();
  cluster.world.partition(separate([away.address]));
  change(member, cluster);
  cluster.world.run(2 * PROPAGATION_MS);
  return { cluster, oracle, observer, away, before, complaints };
}

const move: Change = (member, cluster) => {
  member.leave();
  cluster.world.run(PROPAGATION_MS);
  member.boot({ ip: '10.9.9.9', port: 7946 });
  member.join([cluster.node('n1')]);
};

describe('the oracle', () => {
  it.each<[MemberEventType, string, Change, string[]]>([
    ['member-join', 'of a crashed member', (member) => member.crash(), ['n1']],
    ['member-failed', 'of a member that has left', (member) => member.leave(), ['n1']],
    ['member-update', 'with replaced tags', (member) => member.setTags({ role: 'new' }), ['n1']],
    ['member-join', 'with a replaced address', move, ['n1']],
    ['member-leave', 'that was not requested', (member) => member.crash(), ['n1', 'n4']],
  ])('rejects %s %s from each observer that must know better', (type, _what, change, blamed) => {
    const { oracle, observer, away, before, complaints } = rig(change);
    for (const node of [observer, away]) oracle.published(node, { type, members: [before] });
    expect(complaints.map((text) => text.split(' ')[0])).toEqual(blamed);
  });

  it('rejects a wrong final state', () => {
    const { cluster, oracle, observer, before, complaints } = rig((member) => member.leave());
    cluster.world.heal();
    cluster.world.run(60_000);
    const failed: MemberInfo = { ...before, status: 'failed' };
    const members = observer.members().map((member) => (member.name === 'n2' ? failed : member));
    observer.members = () => members;
    oracle.finish();
    expect(complaints).toContainEqual(expect.stringContaining('n1 ends with failed n2'));
  });

  it('rejects the failure of a member within reach, both at once and as the last event', () => {
    const { cluster, oracle, observer, before, complaints } = rig(() => {});
    oracle.published(observer, { type: 'member-failed', members: [before] });
    cluster.world.heal();
    cluster.world.run(60_000);
    oracle.finish();
    expect(complaints).toEqual([
      expect.stringContaining('n1 published member-failed of n2'),
      expect.stringContaining('n1 ends with the event member-failed of alive n2'),
    ]);
  });

  it('rejects a node that never accepts an answered ping', () => {
    const cell = {
      change: 'replaced',
      absence: 'cut-off',
      awayMs: 10_000,
      size: 4,
      isMixed: false,
      observer: 'stays',
    };
    expect(tryCell(cell, 1)).toEqual([]);
    const { defers } = Revivals.prototype;
    const mutant = vi.spyOn(Revivals.prototype, 'defers').mockImplementation(function (now, claim, known) {
      return claim.proof === 'ack' || defers.call(this, now, claim, known);
    });
    onTestFinished(() => mutant.mockRestore());
    expect(tryCell(cell, 1)).toContainEqual(expect.stringContaining('has not reported the return'));
  });
});

describe('the removal of a dead member that an isolated agent still lists as alive', () => {
  const isolated = { absence: 'minority', awayMs: 75_000, size: 4, isMixed: false } as const;

  it('outlasts a long suspicion', () => {
    expect(tryCell({ ...isolated, change: 'force-left', observer: 'stays' }, 1)).toEqual([]);
  });

  it('outlasts a restart after a prune', () => {
    expect(tryCell({ ...isolated, change: 'pruned', observer: 'is-killed' }, 1)).toEqual([]);
  });
});
