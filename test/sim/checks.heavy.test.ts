import { describe, expect, it } from 'vitest';
import type { ClusterEvent, MemberInfo } from '../../src/events/event.ts';
import { SimCluster } from '../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../src/sim/cluster/node.ts';
import type { SwimMember } from '../../src/swim/delegate.ts';
import { QueryCheck } from './checks/messages.ts';
import { CHECKS, Violations, watchWith } from './checks/watch.ts';
import { historyOf } from './randomized/history.ts';
import { formed } from './randomized/operators.ts';
import { runScenario } from './randomized/run.ts';
import type { Scenario } from './randomized/scenario.ts';
import type { Stage } from './randomized/stage.ts';

/** Each check must detect its target bug, which is injected into an otherwise healthy cluster. */

interface Rig {
  readonly cluster: SimCluster;
  readonly a: SimNode;
  readonly b: SimNode;
  /** Injects an event as if the node had published it. */
  readonly publish: (node: SimNode, event: ClusterEvent) => void;
  readonly complaints: () => string[];
}

function rig(name: keyof typeof CHECKS): Rig {
  const cluster = new SimCluster({ seed: 1 });
  const violations = new Violations(() => cluster.world.now);
  const check = CHECKS[name]((text) => violations.add(name, text), cluster);
  watchWith(cluster, [check], 100);
  const [a, b] = formed(cluster, 3) as [SimNode, SimNode, SimNode];
  cluster.world.run(5_000);
  expect(violations.found).toEqual([]);
  return {
    cluster,
    a,
    b,
    publish: (node, event) => check.published?.(node, event),
    complaints: () => violations.found.map(({ text }) => text),
  };
}

/** Makes a node's SWIM layer report the returned record for a member. The test can then modify the record. */
function tamper(node: SimNode, name: string): { -readonly [K in keyof SwimMember]: SwimMember[K] } {
  const { facts, incarnation, status, since } = node.swim.members.get(name) as SwimMember;
  const record = { facts, incarnation, status, since };
  Object.defineProperty(node.swim, 'members', { value: { values: () => [record], get: () => record } });
  if (name === node.name) Object.defineProperty(node.swim, 'self', { value: record });
  return record;
}

function infoOf(node: SimNode, name: string): MemberInfo {
  return node.members().find((member) => member.name === name) as MemberInfo;
}

describe('the checks catch', () => {
  it('an incarnation that decreases', () => {
    const { cluster, a, complaints } = rig('incarnations');
    const record = tamper(a, 'n2');
    record.incarnation = 7;
    cluster.world.run(150);
    record.incarnation = 3;
    cluster.world.run(150);
    expect(complaints()[0]).toBe('incarnation fell: n1 on n2: alive 7 → alive 3');
  });

  it.each(['suspect', 'dead', 'left'] as const)(
    'a revival of the %s without a higher incarnation',
    (status) => {
      const { cluster, a, complaints } = rig('incarnations');
      const record = tamper(a, 'n2');
      const { incarnation } = record;
      record.status = status;
      cluster.world.run(100);
      record.status = 'alive';
      record.incarnation = incarnation;
      cluster.world.run(100);
      expect(complaints()[0]).toContain(`n1 on n2: ${status} ${incarnation} → alive ${incarnation}`);
    },
  );

  it('a live node that reports itself dead', () => {
    const { cluster, a, publish, complaints } = rig('self-alive');
    publish(a, { type: 'member-failed', members: [infoOf(a, 'n1')] });
    tamper(a, 'n1').status = 'dead';
    cluster.world.run(100);
    expect(complaints().slice(0, 2)).toEqual([
      'n1 published member-failed of itself',
      'n1 holds itself for dead',
    ]);
  });

  it.each([
    [['member-join'], 'published member-join of n2, which was present'],
    [['member-reap'], 'published member-reap of n2, which was present'],
    [['member-leave', 'member-failed'], 'published member-failed of n2, which was left'],
    [['member-failed', 'member-update'], 'published member-update of n2, which was failed'],
    [['member-failed', 'member-reap', 'member-leave'], 'published member-leave of n2, which was unknown'],
  ] as const)('events in an impossible order: %j', (types, text) => {
    const { a, publish, complaints } = rig('event-order');
    for (const type of types) publish(a, { type, members: [infoOf(a, 'n2')] });
    expect(complaints()).toEqual([`n1 ${text}`]);
  });

  it('a live member recorded at a wrong address', () => {
    const { cluster, a, complaints } = rig('addresses');
    const record = tamper(a, 'n2');
    cluster.world.run(100);
    record.facts = { ...record.facts, address: { ip: '10.9.9.9', port: 7946 } };
    cluster.world.run(100);
    expect(complaints()).toEqual([
      'n1 believed n2 alive at 10.0.0.2:7946, and then at 10.9.9.9:7946, where it is not',
    ]);
  });

  it('events that do not match the member list', () => {
    const { cluster, a, b, publish, complaints } = rig('events-add-up');
    publish(a, { type: 'member-failed', members: [infoOf(a, 'n2')] });
    publish(b, { type: 'member-update', members: [{ ...infoOf(b, 'n3'), tags: new Map([['x', 'y']]) }] });
    publish(b, { type: 'member-join', members: [{ ...infoOf(b, 'n3'), name: 'ghost' }] });
    cluster.world.run(100);
    expect(complaints()).toEqual([
      'n1 lists n2 as alive, its events say failed',
      'n2 lists n3 with tags , its events say x=y',
      'n2 does not list ghost, of which its events tell',
    ]);
  });

  it('a member reported failed that had left', () => {
    const { cluster, a, b, publish, complaints } = rig('left-not-failed');
    b.leave();
    cluster.world.run(10_000);
    publish(a, { type: 'member-failed', members: [infoOf(a, 'n2')] });
    expect(complaints()).toEqual(['n1 published member-failed of n2, which had left']);
  });

  it('a user event delivered twice, but not one delivered again after a restart', () => {
    const { a, publish, complaints } = rig('event-once');
    const event = { type: 'user', ltime: 3, name: 'e', payload: null, coalesce: false } as const;
    publish(a, event);
    a.crash();
    a.boot();
    publish(a, event);
    expect(complaints()).toEqual([]);
    publish(a, event);
    expect(complaints()).toEqual(['n1 was told of e twice']);
  });

  it.each([
    [1_000, ['n1 delivered the time 2 without waiting for the time 1']],
    [5_000, []],
  ])('a user event that overtakes another, unless it has waited: %i ms', (waitedMs, expected) => {
    const { cluster, a, b, publish, complaints } = rig('user-event-order');
    a.pause();
    b.userEvent('first', null);
    cluster.world.run(waitedMs);
    for (const ltime of [2, 1])
      publish(a, { type: 'user', ltime, name: 'e', payload: null, coalesce: false });
    expect(complaints()).toEqual(expected);
  });

  it('a Lamport clock that goes back', () => {
    const { cluster, a, complaints } = rig('lamport-clocks');
    const { serf } = a;
    const stats = serf.stats.bind(serf);
    serf.stats = () => new Map([...stats(), ['event_time', '0']]);
    cluster.world.run(100);
    expect(complaints()[0]).toMatch(/^event_time of n1 fell from \d+ to 0$/);
  });

  it('a queue beyond its limit', () => {
    const { cluster, a, complaints } = rig('bounds');
    const { serf } = a;
    expect(serf.loads().length).toBeGreaterThan(8);
    Object.defineProperty(serf, 'loads', { value: () => [{ what: 'event queue', size: 9, limit: 8 }] });
    cluster.world.run(100);
    expect(complaints()[0]).toBe('event queue of n1 holds 9, its limit is 8');
  });

  it('a health score beyond its limit', () => {
    const { cluster, a, complaints } = rig('bounds');
    Object.defineProperty(a.swim, 'healthScore', { value: 8 });
    cluster.world.run(100);
    expect(complaints()[0]).toBe('health score of n1 is 8, its limits are 0 and 7');
  });

  it.each([
    ['from a node that was not asked', 'n3', 0, 'which was not asked'],
    ['too late', 'n2', 1_100, '100 ms too late'],
  ])('an answer %s', (_title, from, lateMs, text) => {
    const cluster = new SimCluster({ seed: 1 });
    const [a] = formed(cluster, 1) as [SimNode];
    const complaints: string[] = [];
    const check = new QueryCheck((complaint) => void complaints.push(complaint));
    check.asked(cluster, a, { operation: 1, timeoutMs: 1_000, only: ['n2'] });
    cluster.world.run(lateMs);
    check.answered(a, 1, { type: 'response', from, payload: null });
    expect(complaints).toHaveLength(1);
    expect(complaints[0]).toContain(text);
  });

  it('a duplicate answer, or an answer after the query has ended', () => {
    const cluster = new SimCluster({ seed: 1 });
    const [a] = formed(cluster, 1) as [SimNode];
    const complaints: string[] = [];
    const check = new QueryCheck((complaint) => void complaints.push(complaint));
    check.asked(cluster, a, { operation: 1, timeoutMs: 1_000, only: [] });
    check.answered(a, 1, { type: 'ack', from: 'n2', payload: null });
    check.answered(a, 1, { type: 'ack', from: 'n2', payload: null });
    check.answered(a, 1, undefined);
    check.answered(a, 1, { type: 'ack', from: 'n3', payload: null });
    expect(complaints).toEqual(["n1 got a query's ack from n2 twice", 'n1 heard of query 1 after its end']);
  });
});

describe('a whole run catches', () => {
  const scenario: Scenario = {
    seed: 5,
    size: 4,
    profile: 'lan',
    encrypted: true,
    protocols: [5],
    maxQueueDepth: 4096,
    chaosMs: 10_000,
    steps: [],
    finale: [],
  };
  const broken = (plant: (stage: Stage) => void, finale: Scenario['finale'] = []): string[] => {
    const { violations } = runScenario({ ...scenario, finale }, { prepare: plant });
    return [...new Set(violations.map(({ check }) => check))];
  };
  const when = (stage: Stage, at: number, action: () => void): void => stage.cluster.world.after(at, action);

  it('no violation in a healthy cluster', () => {
    expect(broken(() => {}, ['leave', 'restart', 'rotate', 'events'])).toEqual([]);
  });

  /** Isolates a node from all others, even after the faults end. */
  const cutOff = ({ cluster }: Stage, node: SimNode): void => {
    const silence = { loss: 1, streamRefuse: 1 };
    for (const other of cluster.nodes) {
      if (other === node) continue;
      cluster.world.link(node.address, other.address, silence);
      cluster.world.link(other.address, node.address, silence);
    }
  };

  it('a cluster that never converges again', () => {
    expect(broken((stage) => when(stage, 5_000, () => cutOff(stage, stage.cluster.node('n1'))))).toEqual([
      // The oracle knows of no fault that would explain the failures.
      'truth',
      'convergence',
    ]);
  });

  it('an event that does not reach every member', () => {
    expect(
      broken((stage) =>
        when(stage, 9_000, () => {
          const node = stage.cluster.node('n3');
          const history = historyOf(node);
          const push = history.push.bind(history);
          history.push = (entry) => (entry.event.type === 'user' ? 0 : push(entry));
        }),
      ),
    ).toEqual(['event-reaches-all', 'quick-news']);
  });

  it('a snapshot that omits a member', () => {
    expect(
      broken((stage) =>
        when(stage, 8_000, () => stage.cluster.node('n2').disk.record(8_000, 'not-alive: n1')),
      ),
    ).toContain('snapshot');
  });

  it('a restarted node that does not rejoin: views diverge and broadcasts stay queued', () => {
    const plant = (stage: Stage): void =>
      stage.cluster.watch({ ended: (node, how) => (how === 'crashed' ? cutOff(stage, node) : undefined) });
    expect(broken(plant, ['restart'])).toEqual(
      expect.arrayContaining(['restart', 'convergence', 'same-view', 'queues-drain']),
    );
  });

  it('a key that a member did not install', () => {
    expect(
      broken(
        (stage) =>
          when(stage, 9_000, () => {
            const node = stage.cluster.node('n3');
            Object.defineProperty(node, 'keys', { get: () => [new Uint8Array(16)] });
          }),
        ['rotate'],
      ),
    ).toEqual(['key-rotation']);
  });

  it('a state machine that breaks an invariant', () => {
    expect(
      broken((stage) =>
        when(stage, 6_000, () => {
          stage.cluster.world.observer = () => {
            throw new Error('planted');
          };
        }),
      ),
    ).toEqual(['crash']);
  });

  it('a nondeterministic run', () => {
    const first = runScenario(scenario);
    const second = runScenario(scenario, {
      prepare: (stage) => when(stage, 5_000, () => stage.cluster.world.addToDigest('x')),
    });
    expect(second.hash).not.toBe(first.hash);
  });
});
