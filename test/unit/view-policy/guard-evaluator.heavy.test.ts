import { describe, expect, it } from 'vitest';
import type { MemberInfo, MemberStatus } from '../../../src/events/event.ts';
import { parseState, stateJson } from '../../../src/feature-api/guard-state.ts';
import type { ClusterFacts } from '../../../src/view-policy/types.ts';
import { viewFilter } from '../../../src/view-policy/view.ts';
import { ownAddress, reachabilitySweep } from '../../support/member.ts';
import { member } from './samples.ts';
import { MINUTE, SECOND, Watch } from './watch.ts';

/** Hosts come and go behind a balancer with the settings of the haproxy recipe. */

const GUARDS = { maxRemoved: { share: 0.5 }, requireQuorum: 0.5, holdWhenIsolated: true };
const PACING = {
  wait: { minMs: SECOND, maxMs: 10 * SECOND, removalMs: 100, additionMs: 0 },
  splayMs: 2 * SECOND,
};
const WEB = { role: 'web' };
const DRAINED = { ...WEB, maint: 'shutdown' };

const named = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const OLD = named('w', 10);
const NEW = named('n', 10);

const services: NonNullable<ClusterFacts['services']> = {
  pending: () => [],
  instancesOf: ({ name: node, tags }) => {
    const name = tags.get('role') ?? 'none';
    const status = tags.has('maint') ? 'maintenance' : 'passing';
    return [
      {
        id: name,
        name,
        node,
        address: '10.0.0.1',
        port: 80,
        tags: [],
        weight: 1,
        source: 'role',
        healthy: status === 'passing',
        status,
      },
    ];
  },
};

describe.each([
  ['members', viewFilter({ tags: new Map([['role', 'web']]), service: 'in' }, { trust_checks: true })],
  ['service instances', viewFilter({ provides: 'web' })],
])('a balancer of %s', (_kind, filter) => {
  class Fleet {
    watch = new Watch(GUARDS, undefined, { ...PACING, filter });
    readonly members = new Map<string, MemberInfo>();
    readonly gone = new Set<string>();

    constructor(servers = OLD) {
      this.set(['me', 'db'], 'alive', {}).set(servers, 'alive').after(MINUTE);
    }

    set(names: readonly string[], status: MemberStatus, tags: Record<string, string> = WEB) {
      for (const name of names) this.members.set(name, member(name, status, tags));
      return this;
    }

    /** Returns the servers that are listed after this time. A push/pull completes every 30 seconds. */
    after(ms: number, more: Partial<ClusterFacts> = {}) {
      const facts = {
        members: [...this.members.values()],
        services,
        departureOf: (name: string) => (this.gone.has(name) ? ('gone' as const) : undefined),
        ...more,
      };
      for (let left = ms; left > 0; left -= 10 * SECOND)
        this.watch.sees('', Math.min(left, 10 * SECOND), {
          ...facts,
          exchanges: 1 + Math.floor(this.watch.now / 30_000),
        });
      return this.watch.file.replaceAll('/web', '').split(' ');
    }

    /** A restarted agent knows only the alive members. */
    restart(convert = (json: Record<string, unknown> & { seen: unknown[][] }) => json) {
      const json = JSON.parse(JSON.stringify(stateJson(this.watch.subject.savedState()!, 0)));
      const { file } = this.watch;
      this.watch = new Watch(GUARDS, parseState(convert(json), SECOND), { ...PACING, filter });
      this.watch.written.push(file);
      for (const [name, { status }] of this.members) if (status !== 'alive') this.members.delete(name);
      return this;
    }
  }

  it('adds replacements at once when all servers were killed, and then drops the old ones', () => {
    const fleet = new Fleet();
    expect(fleet.set(OLD, 'failed').after(MINUTE)).toEqual(OLD);
    expect(fleet.set(['n0'], 'alive').after(1)).toEqual(['n0', ...OLD]);
    expect(fleet.set(NEW, 'alive').after(MINUTE)).toEqual(NEW);
    expect(fleet.watch.held).toBe('');
  });

  const SPOT = { ...WEB, 'reeve.ephemeral': '1' };
  const spotFleet = () => {
    const fleet = new Fleet([]).set(OLD, 'alive', SPOT);
    fleet.after(MINUTE);
    return fleet;
  };

  it.each([2, 0])('drops ephemeral servers when they are removed, with %i left', (left) => {
    const fleet = spotFleet();
    expect(fleet.set(OLD.slice(left), 'failed', SPOT).after(5 * MINUTE)).toEqual(OLD);
    for (const name of OLD.slice(left)) fleet.members.delete(name);
    expect(fleet.after(5 * SECOND).join()).toBe(OLD.slice(0, left).join());
    expect(fleet.watch.held).toBe('');
    fleet.after(MINUTE);
    expect(JSON.stringify(fleet.watch.subject.savedState())).not.toContain('w9');
  });

  it.each(['left', 'failed'] as const)('scales in to zero alone when drained servers have %s', (status) => {
    const fleet = spotFleet();
    fleet.members.delete('db');
    expect(fleet.set(OLD, 'alive', { ...SPOT, ...DRAINED }).after(5 * SECOND)).toEqual(OLD);
    expect(fleet.set(OLD, status, { ...SPOT, ...DRAINED }).after(5 * SECOND)).toEqual(['']);
    expect(fleet.watch.held).toBe('');
    expect(fleet.watch.subject.outages(fleet.watch.now)).toEqual([]);
  });

  it('reports that failures have emptied the list, for a day or until a replacement joins', () => {
    const fleet = spotFleet();
    const outages = (laterMs = 0) => fleet.watch.subject.outages(fleet.watch.now + laterMs);
    fleet.set(OLD, 'failed', SPOT).after(5 * MINUTE);
    expect(outages()).toEqual([]);
    for (const name of OLD) fleet.members.delete(name);
    fleet.after(MINUTE);
    expect(outages()).toMatchObject([{ nodes: OLD }]);
    expect(outages(24 * 60 * MINUTE)).toEqual([]);
    fleet.set(['n0'], 'alive', SPOT).after(MINUTE);
    expect(outages()).toEqual([]);
  });

  it('keeps unlisted ephemeral servers after a restart while it is alone, and then for five minutes', () => {
    const fleet = spotFleet().restart();
    for (const name of [...OLD, 'db']) fleet.members.delete(name);
    expect(fleet.after(20 * MINUTE)).toEqual(OLD);
    expect(
      fleet
        .set(['db'], 'alive', {})
        .set(['w0'], 'alive', SPOT)
        .after(4 * MINUTE),
    ).toEqual(OLD);
    expect(fleet.after(2 * MINUTE)).toEqual(['w0']);
  });

  it('drops eight servers that drained and powered off, and no longer counts them', () => {
    const fleet = new Fleet();
    expect(fleet.set(OLD.slice(2), 'left', DRAINED).after(100)).toEqual(['w0', 'w1']);
    expect(fleet.set(['w1'], 'failed').after(100)).toEqual(['w0']);
  });

  it('drops a dead server after 20 other hosts have powered off', () => {
    const fleet = new Fleet();
    for (const status of ['alive', 'left'] as const) fleet.set(named('x', 20), status, {}).after(MINUTE);
    expect(fleet.set(['w0'], 'failed').after(100)).toEqual(OLD.slice(1));
  });

  it('drops a dead server after 20 other hosts have come and died in turn, also after a restart', () => {
    const fleet = new Fleet();
    for (const name of named('x', 20))
      for (const status of ['alive', 'failed'] as const) fleet.set([name], status, {}).after(SECOND);
    expect(fleet.set(['w0'], 'failed').after(100)).toEqual(OLD.slice(1));
    expect(fleet.restart().set(['w1'], 'failed').after(100)).toEqual(OLD.slice(2));
  });

  it('drops a dead server after 20 other hosts have stopped while the balancer was down', () => {
    const fleet = new Fleet();
    const others = named('x', 20);
    fleet.set(others, 'alive', {}).after(MINUTE);
    const departureOf = (name: string) => (others.includes(name) ? 'stopped' : undefined);
    fleet.set(others, 'left', {}).restart().after(MINUTE, { departureOf });
    expect(fleet.set(['w0'], 'failed').after(100, { departureOf })).toEqual(OLD.slice(1));
  });

  it('writes a replacement with the name of a kept server at once', () => {
    const fleet = new Fleet();
    fleet.set(OLD, 'failed').after(MINUTE);
    const writes = fleet.watch.written.length;
    fleet.members.set('w0', member('w0', 'alive', WEB, ownAddress('n0')));
    fleet.after(1);
    expect(fleet.watch.written).toHaveLength(writes + 1);
  });

  it('keeps nine servers whose agents stopped, until the quorum window ends', () => {
    const fleet = new Fleet();
    expect(fleet.set(OLD.slice(1), 'left').after(6 * MINUTE)).toEqual(OLD);
    expect(fleet.restart().after(53 * MINUTE)).toEqual(OLD);
    expect(fleet.restart().after(2 * MINUTE)).toEqual(['w0']);
    expect(fleet.watch.held).toBe('');
  });

  it('gives a server that is lost during a hold its own quorum window', () => {
    const fleet = new Fleet();
    fleet.set(OLD.slice(4), 'left').after(59 * MINUTE);
    expect(fleet.set(['w1', 'w2', 'w3'], 'failed').after(10 * MINUTE)).toEqual(OLD.slice(0, 4));
    expect(fleet.after(51 * MINUTE)).toEqual(['w0']);
  });

  it('does not count 70 minutes of isolation against the hold', () => {
    const fleet = new Fleet();
    fleet
      .set(['db'], 'failed', {})
      .set(OLD, 'failed')
      .after(70 * MINUTE);
    expect(fleet.set(['w0'], 'alive').after(59 * MINUTE)).toEqual(OLD);
    expect(fleet.after(2 * MINUTE)).toEqual(['w0']);
  });

  it('keeps all servers after a restart in a partition, and still adds a server', () => {
    const fleet = new Fleet().set(OLD.slice(1), 'failed').restart();
    expect(fleet.after(10 * MINUTE)).toEqual(OLD);
    expect(fleet.set(['n0'], 'alive').after(1)).toEqual(['n0', ...OLD]);
  });

  it('keeps all servers after a restart in a partition with a state of 0.3.0, until the quorum window ends', () => {
    const fleet = new Fleet().set(OLD.slice(1), 'failed').restart(({ at, applied, seen, hosts }) => ({
      at,
      applied,
      seen: seen.map((span) => span.slice(0, 3)),
      hosts: filter.provides && hosts,
    }));
    expect(fleet.after(10 * MINUTE)).toEqual(OLD);
    expect(fleet.restart().after(49 * MINUTE)).toEqual(OLD);
    expect(fleet.after(2 * MINUTE)).toEqual(['w0']);
  });

  it('keeps five servers when a wrong role reaches all of them in turn', () => {
    const fleet = new Fleet();
    for (const name of OLD) {
      fleet.set([name], 'alive', { role: 'wbe' }).after(20 * SECOND);
      fleet.restart();
    }
    expect(fleet.after(120 * MINUTE)).toEqual(OLD.slice(5));
  });

  it('keeps the last live server in maintenance, until another server is live', () => {
    const fleet = new Fleet(['w0', 'w1', 'w2']);
    fleet.set(['w0', 'w1'], 'failed').after(MINUTE);
    expect(fleet.set(['w2'], 'alive', DRAINED).after(MINUTE)).toEqual(['w0', 'w1', 'w2']);
    expect(fleet.set(['n0'], 'alive').after(100)).not.toContain('w2');
  });

  it('drops a member during a hold if it is gone, is in maintenance or has lost its address', () => {
    const fleet = new Fleet();
    fleet.set(OLD.slice(2), 'failed').after(MINUTE);
    fleet.gone.add('w9');
    fleet.members.delete('w9');
    fleet.members.set('x', member('x', 'alive', {}, ownAddress('w8')));
    expect(fleet.set(['w0'], 'alive', DRAINED).after(100)).toEqual(OLD.slice(1, 8));
  });

  it('adds a server while a removal waits for the reachability sweep', () => {
    const fleet = new Fleet().set(['w0'], 'failed').set(['n0'], 'alive');
    expect(fleet.after(200, { reachability: reachabilitySweep(() => {}) })).toEqual(['n0', ...OLD]);
  });

  it('writes the first of fifty joins at once, and the others in batches', () => {
    const fleet = new Fleet();
    const sizes = named('n', 50).map((name) => fleet.set([name], 'alive').after(300).length);
    expect([sizes[0], fleet.after(3 * SECOND).length]).toEqual([11, 60]);
    expect(fleet.watch.written.length - 1).toBe(3);
    expect(fleet.set(['z'], 'alive').after(1)).toContain('z');
  });
});
