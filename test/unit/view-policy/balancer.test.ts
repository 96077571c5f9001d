import { describe, expect, it } from 'vitest';
import type { MemberInfo } from '../../../src/events/event.ts';
import { parseState } from '../../../src/feature-api/guard-state.ts';
import { buildInstances, NO_SERVICES } from '../../../src/runtime/catalog/instances.ts';
import { AppliedViews, mayList } from '../../../src/view-policy/balancer.ts';
import { DEFAULT_RETRY, type GuardConfig } from '../../../src/view-policy/config.ts';
import { SchedulerLoop } from '../../../src/view-policy/loop.ts';
import type { SchedulerOptions } from '../../../src/view-policy/types.ts';
import { viewFilter } from '../../../src/view-policy/view.ts';
import { clusterFacts } from '../../support/member.ts';
import { DEFAULT_GUARDS, member, scheduler } from './samples.ts';

const WEB = { role: 'web' };
const SERVING = member('web1', 'alive', WEB);
const DRAINED = member('web1', 'alive', { ...WEB, maint: 'deploy' });
const BY_ROLE = { tags: new Map([['role', 'web']]) };
const IN_SERVICE = viewFilter({ ...BY_ROLE, service: 'in' });

/** A renderer with a debounce time of one second. The test ends each action with `finish`. */
function rig(filter = IN_SERVICE, guards: Partial<GuardConfig> = {}, saved?: readonly string[]) {
  const state = { now: 0, target: SERVING, pending: [] as string[], finish: (_ok: boolean): void => {} };
  const options: SchedulerOptions = {
    self: 'lb',
    name: 'haproxy',
    filter,
    guards: { ...DEFAULT_GUARDS, ...guards },
    wait: { minMs: 1_000, maxMs: 1_000 },
    splayMs: 0,
    resyncMs: 0,
    retry: DEFAULT_RETRY,
  };
  const services = {
    instancesOf: (one: MemberInfo) => buildInstances(one, NO_SERVICES),
    pending: () => state.pending,
  };
  const act = (_action: unknown, done: (ok: boolean) => void): boolean => {
    state.finish = done;
    return true;
  };
  const facts = () => clusterFacts([member('lb'), state.target, member('web2', 'alive', WEB)], { services });
  const loop = new SchedulerLoop(
    { kind: 'renderer', options: () => options, act },
    { facts, log: () => {}, clock: { now: () => state.now, after: () => () => {} } },
    saved && parseState({ applied: saved, seen: [], at: 0 }, 0),
  );
  loop.wake();
  const ask = (target: MemberInfo): string | undefined => {
    state.target = target;
    return loop.asBalancer().unapplied(target);
  };
  const pass = (ms = 1_000): void => {
    state.now += ms;
    loop.wake();
  };
  const apply = (target: MemberInfo, ok = true): void => {
    ask(target);
    pass();
    state.finish(ok);
  };
  return { state, loop, ask, pass, apply };
}

describe('a balancer', () => {
  it.each([
    ['selects members in service', IN_SERVICE],
    ['lists members in maintenance', viewFilter(BY_ROLE)],
    ['selects instances', viewFilter({ provides: 'web' })],
    ['lists instances in maintenance', viewFilter({ provides: '*', service: 'any' })],
    ['selects by the maintenance tag', viewFilter({ tags: new Map([['maint', '']]) })],
  ])('that %s confirms a drain and a return only after its action has succeeded', (_kind, filter) => {
    const { state, ask, pass } = rig(filter);
    state.finish(true);
    for (const target of [DRAINED, SERVING]) {
      expect(ask(target)).toBe('has not applied the change yet');
      pass();
      expect(ask(target)).toBe('is applying the change');
      state.finish(true);
      expect(ask(target)).toBeUndefined();
    }
  });

  it('reports a failed action until a retry succeeds', () => {
    const { state, ask, pass, apply } = rig();
    state.finish(true);
    apply(DRAINED, false);
    expect(ask(DRAINED)).toMatch(/^has failed and will retry \('reeve handlers log haproxy'/);
    pass();
    expect(ask(DRAINED)).toMatch(/^has failed/);
    state.finish(true);
    expect(ask(DRAINED)).toBeUndefined();
  });

  it('reports the guard that holds the removal', () => {
    const { state, ask, pass } = rig(IN_SERVICE, { minMembers: 2 });
    state.finish(true);
    ask(DRAINED);
    pass();
    expect(ask(DRAINED)).toBe('is on hold (min_members: 1 member in view, at least 2 are needed)');
  });

  it('does not confirm while a running or failed action may have put the host back into service', () => {
    const { state, ask, pass, apply } = rig();
    state.finish(true);
    apply(DRAINED);
    ask(SERVING);
    pass();
    expect(ask(DRAINED)).toBe('is applying the change');
    state.finish(false);
    expect(ask(DRAINED)).toMatch(/^has failed/);
    apply(DRAINED);
    expect(ask(DRAINED)).toBeUndefined();
  });

  it('does not confirm before its first action, because an earlier process may have listed the host', () => {
    expect(rig(IN_SERVICE, { minMembers: 9 }).ask(DRAINED)).toMatch(/^is on hold/);
    const databases = viewFilter({ tags: new Map([['role', 'db']]), service: 'in' });
    expect(rig(databases, { minMembers: 9 }, ['web1']).ask(DRAINED)).toMatch(/^is on hold/);
  });

  it('confirms in spite of a hold if it never listed the host', () => {
    const databases = viewFilter({ tags: new Map([['role', 'db']]), service: 'in' });
    expect(rig(databases, { minMembers: 9 }).ask(DRAINED)).toBeUndefined();
  });

  it('does not confirm the return of a host that flap damping excludes', () => {
    const { state, ask, apply } = rig(IN_SERVICE, {
      flap: { threshold: 1, halfLifeMs: 60_000, holdMs: 60_000 },
    });
    state.finish(true);
    apply(DRAINED);
    expect(ask(SERVING)).toBe('excludes this host because the host is flapping');
  });

  it('does not confirm a return while the service definitions of the host are missing', () => {
    const { state, ask } = rig(viewFilter({ provides: 'api' }));
    state.finish(true);
    state.pending = ['web1'];
    expect(ask(SERVING)).toBe('is waiting for the service definitions of this host');
  });
});

describe('the hosts that a balancer has in service', () => {
  it.each([
    ['selects members in service', IN_SERVICE],
    ['lists members in maintenance', viewFilter(BY_ROLE)],
  ])('include a host from its return until its drain has succeeded, if the balancer %s', (_kind, filter) => {
    const { state, loop, ask, apply } = rig(filter);
    const listsWeb1 = () => loop.asBalancer().lists?.('web1');
    expect(listsWeb1()).toBeUndefined();
    state.finish(true);
    apply(DRAINED, false);
    expect(listsWeb1()).toBe(true);
    apply(DRAINED);
    expect(listsWeb1()).toBe(false);
    ask(SERVING);
    expect(listsWeb1()).toBe(true);
    apply(SERVING, false);
    ask(DRAINED);
    expect(listsWeb1()).toBe(true);
  });

  it.each([
    ['a drained host, by the maintenance tag', true, { tags: new Map([['maint', '']]) }, DRAINED],
    ['a host whose checks fail', true, { service: 'in' }, member('web1', 'alive', { health: 'failing' })],
    ['a host with unknown services, by service', true, { provides: 'api' }, SERVING],
    ['a host with unknown services, by another name', false, { name: 'db1' }, SERVING],
  ] as const)('may include %s: %s', (_what, expected, filter, host) => {
    const services = { instancesOf: () => [], pending: () => ['web1'] };
    expect(mayList(viewFilter(filter), host, 'lb', services)).toBe(expected);
  });

  it.each([
    ['web1/api', false],
    ['web10', true],
    ['web10/api', true],
  ])('while %s is flapping, the return of web1 is confirmed: %s', (name, isConfirmed) => {
    expect(new AppliedViews().hasApplied(SERVING, { ...scheduler().status, damped: [name] })).toBe(
      isConfirmed,
    );
  });
});

describe('a renderer without a short wait', () => {
  it('lists a member again that refutes its leave, although no event reports that', () => {
    const { state, loop, apply } = rig();
    state.finish(true);
    apply(member('web1', 'leaving', WEB));
    state.target = SERVING;
    loop.wakeEarly();
    expect(loop.scheduler.status.view.members).toContain(SERVING);
  });
});
