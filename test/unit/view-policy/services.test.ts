import { describe, expect, it } from 'vitest';
import type { InstanceStatus } from '../../../src/api/services.ts';
import { CodedError } from '../../../src/base/errors.ts';
import { parseState, stateJson } from '../../../src/feature-api/guard-state.ts';
import { compose } from '../../../src/features/render/file/compose.ts';
import { exclusionReason, fieldRules } from '../../../src/features/render/template/grammar.ts';
import { listedInstances } from '../../../src/features/render/template/listed-instances.ts';
import { compileTemplate } from '../../../src/features/render/template/template.ts';
import { templateValues } from '../../../src/features/render/template/values.ts';
import { stateInput } from '../../../src/handlers/input/state-input.ts';
import { DEFAULT_RETRY } from '../../../src/view-policy/config.ts';
import { MAX_CATALOG_WAIT_MS } from '../../../src/view-policy/settle.ts';
import type { ClusterFacts } from '../../../src/view-policy/types.ts';
import { UpdateScheduler } from '../../../src/view-policy/update-scheduler.ts';
import { inputEntries, select, viewFilter } from '../../../src/view-policy/view.ts';
import { clusterFacts, reachabilitySweep } from '../../support/member.ts';
import { spec } from '../features/render/samples.ts';
import { DEFAULT_GUARDS, facts, member, members, scheduler, step } from './samples.ts';

const HALF = { maxRemoved: { share: 0.5 } };
const ALL = viewFilter({ provides: '*' });
const WEB = viewFilter({ provides: 'Web' });

/** A cluster with the members of `facts`, and with instances written as `a/web b/web:failing`. */
function cluster(hosts: string, instances: string, pending: readonly string[] = []): ClusterFacts {
  const list = instances.split(' ').map((word) => {
    const [node, name, status] = word.split(/[/:]/);
    return { node, name, port: 80, status: (status ?? 'passing') as InstanceStatus };
  });
  const source = listedInstances(list, (why) => new CodedError('ERR_MEMBERS_FILE', why));
  return facts(`me ${hosts}`, { services: { ...source, pending: () => pending } });
}

describe('a scheduler of service instances', () => {
  it('does not act when another service on the same member changes', () => {
    const web = scheduler({ filter: WEB });
    const tagged = (seen: ClusterFacts, value: string): ClusterFacts => ({
      ...seen,
      members: seen.members.map(({ name }) => member(name, 'alive', { 'reeve.services': value })),
    });
    expect(step(web, 0, tagged(cluster('a', 'a/web a/api'), '1'))).toEqual(['a/web']);
    expect(step(web, 1, tagged(cluster('a', 'a/web a/api:failing'), '2'))).toBeUndefined();
    expect(step(web, 2, tagged(cluster('a', 'a/web:warning'), '3'))).toEqual(['a/web']);
  });

  it('does not count failing checks, maintenance or deregistration against max_removed', () => {
    const web = scheduler({ filter: WEB }, { maxRemoved: { count: 0 } });
    step(web, 0, cluster('a b c d', 'a/web b/web c/web d/web'));
    expect(step(web, 1, cluster('a b c d', 'a/web b/web:failing c/web:maintenance'))).toEqual(['a/web']);
  });

  it('lists all instances again and warns if the last healthy instance fails too', () => {
    const all = scheduler({ filter: ALL }, HALF);
    expect(step(all, 0, cluster('a b', 'a/web b/web:failing b/api'))).toEqual(['a/web', 'b/api']);
    const seen = cluster('a b', 'a/web:failing b/web:failing b/api');
    expect(step(all, 1, seen)).toEqual(['a/web', 'b/api', 'b/web']);
    expect(all.status.view.warnings).toEqual([expect.stringContaining("service 'web'")]);
  });

  it('keeps the lost instances of one service until approval, and still updates the others', () => {
    const all = scheduler({ filter: ALL }, HALF);
    step(all, 0, cluster('a b c', 'a/web b/web c/api'));
    const seen = cluster('a b -c', 'a/web b/web:failing c/api');
    expect(step(all, 1, seen)).toEqual(['a/web', 'c/api']);
    expect(all.status).toMatchObject({ state: 'held', kept: ['c/api'], holds: [{ service: 'api' }] });
    expect(all.approve()).toBe(true);
    expect(step(all, 2, seen)).toEqual(['a/web']);
    expect(all.status.holds).toEqual([]);
  });

  it('counts earlier removals of the same service until the quorum window has passed', () => {
    const web = scheduler({ filter: WEB }, { maxRemoved: { count: 1 } });
    const instances = 'a/web b/web c/web';
    step(web, 0, cluster('a b c', instances));
    expect(step(web, 1, cluster('a b -c', instances))).toEqual(['a/web', 'b/web']);
    expect(step(web, 2, cluster('a -b -c', instances))).toBeUndefined();
    expect(step(web, DEFAULT_GUARDS.quorumWindowMs + 3, cluster('a -b -c', instances))).toEqual(['a/web']);
  });

  it('does not keep a lost primary beside its successor, even during a hold', () => {
    const withPrimary = (hosts: string, node: string): ClusterFacts => {
      const list = [{ node, name: 'web', port: 80, fallback: false }];
      const source = listedInstances(list, (why) => new CodedError('ERR_MEMBERS_FILE', why));
      return facts(`me ${hosts}`, { services: { ...source, pending: () => [] } });
    };
    const web = scheduler({ filter: WEB }, { requireQuorum: 1 });
    step(web, 0, withPrimary('a b', 'a'));
    expect(step(web, 1, withPrimary('-a b', 'b'))).toEqual(['b/web']);
  });

  it('keeps lost instances after a restart, and accepts state that lists only members', () => {
    const before = scheduler({ filter: ALL }, HALF);
    step(before, 0, cluster('a c', 'a/web c/api'));
    const { hosts } = stateJson(before.savedState()!, 0) as { hosts: unknown[] };
    const wait = { minMs: 0, maxMs: 0 };
    const rules = { guards: { ...DEFAULT_GUARDS, ...HALF }, wait, splayMs: 0, resyncMs: 0 };
    const options = { ...rules, self: 'me', name: 'lb', filter: ALL, retry: DEFAULT_RETRY };
    const old = { applied: ['a', 'c'], seen: [], at: 0 };
    const restarted = new UpdateScheduler(0, options, parseState({ ...old, hosts: [...hosts, null] }, 0));
    expect(step(restarted, 0, cluster('a', 'a/web a/db'))).toEqual(['a/db', 'a/web', 'c/api']);
    expect(
      step(new UpdateScheduler(0, options, parseState(old, 0)), 0, cluster('a c', 'a/web c/api')),
    ).toEqual(['a/web', 'c/api']);
  });

  it('waits for missing service definitions at startup, but only for a limited time', () => {
    const web = scheduler({ filter: WEB });
    expect(step(web, 0, cluster('a b', 'a/web', ['b']))).toBeUndefined();
    expect(step(web, MAX_CATALOG_WAIT_MS, cluster('a b', 'a/web', ['b']))).toEqual(['a/web']);
  });
});

describe('trust_checks', () => {
  const seen = (...failing: string[]): ClusterFacts =>
    clusterFacts(
      ['a', 'b', 'c'].map((name) =>
        member(name, 'alive', failing.includes(name) ? { health: 'failing' } : {}),
      ),
    );

  it.each([
    [true, ['c']],
    [false, undefined],
  ])('set to %s turns two failing checks of three into %j', (trust, expected) => {
    const one = scheduler({ filter: viewFilter({ service: 'in' }, { trust_checks: trust }) }, HALF);
    step(one, 0, seen());
    expect(step(one, 1, seen('a', 'b'))).toEqual(expected);
  });
});

describe('wait.removal', () => {
  const pacing = { wait: { minMs: 5_000, maxMs: 10_000, removalMs: 500 }, splayMs: 60_000 };

  it('applies a removal without debounce and splay, but not an addition', () => {
    const one = scheduler(pacing);
    step(one, 0, facts('me a b'));
    expect(step(one, 1_000, facts('me a -b'))).toBeUndefined();
    expect(step(one, 1_500, facts('me a -b'))).toEqual(['a', 'me']);
    step(one, 2_000, facts('me a b'));
    expect(step(one, 2_500, facts('me a b'))).toBeUndefined();
  });

  it('removes nothing if the failure is the start of a partition', () => {
    const one = scheduler(pacing, HALF);
    const reachability = reachabilitySweep(() => {});
    step(one, 0, facts('me a b c d'));
    for (let now = 1_000; now < 5_000; now += 100) {
      expect(step(one, now, clusterFacts(members('me a b c -d'), { reachability }))).toBeUndefined();
    }
    expect(one.status.holds).toMatchObject([{ guard: 'max_removed' }]);
  });
});

describe('the input of templates and state handlers', () => {
  const seen = cluster('a b', 'a/web a/api b/web b/db:maintenance');
  const rendered = (text: string, filter = ALL): string => {
    const view = select(seen.members, filter, 'me', seen.services);
    const base = spec('/f');
    return compose({
      spec: { ...base, policy: { ...base.policy, filter } },
      template: compileTemplate('t', text),
      self: member('me'),
      members: [...view.members, ...view.placeholders],
      present: undefined,
    }).bytes.toString();
  };

  it('groups instances by service, and lists each member once', () => {
    const services =
      '{% for s in services %}{{ s.name }}={{ s.instances | map: "node" | join: "," }} {% endfor %}';
    expect(rendered(`${services}{{ members.size }} {{ instances.size }}`)).toBe('api=a db= web=a,b 2 3');
  });

  it('rejects service variables without members.provides', () => {
    expect(() => rendered('{% assign all = instances %}', viewFilter({}))).toThrow(/members\.provides/);
  });

  it('excludes only the instance whose field is invalid', () => {
    const rules = fieldRules(new Map([['instance.name', 'word except /api/']]));
    const filter = { ...ALL, refuse: exclusionReason.bind(undefined, rules) };
    expect(rendered('{{ instances | map: "name" | join: "," }}', filter)).toBe('web,web');
  });

  it('reports changed instances separately from changed members', () => {
    const all = scheduler({ filter: ALL });
    step(all, 0, seen);
    const before = all.status.view.members;
    all.observe(1, cluster('a b', 'a/web b/web'));
    expect(stateInput(all.tick(1)!, member('me'), before)).toMatchObject({
      members: [{ name: 'a' }, { name: 'b' }],
      removed: [],
      services: [{ name: 'web', instances: [{ node: 'a' }, { node: 'b' }] }],
      removed_instances: [{ node: 'a', name: 'api' }],
    });
  });
});

it('gives a template the drained instances, and defines no such variable for other templates', () => {
  const { members: all, services } = cluster('a b c', 'a/web b/web:maintenance c/web:failing');
  const view = select(all, WEB, 'me', services);
  const drained = (readsDrained: boolean) =>
    templateValues({
      self: member('me'),
      members: inputEntries(view, { readsDrained }),
      vars: new Map(),
      hasInstances: true,
      readsDrained,
    }).drained;
  expect([drained(true), drained(false)]).toMatchObject([[{ node: 'b', port: 80 }], undefined]);
  expect(inputEntries(view)).toEqual(view.members);
  expect(compileTemplate('t', '{{ members.size }}').readsDrained).toBe(false);
});
