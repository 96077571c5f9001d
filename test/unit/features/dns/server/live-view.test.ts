import { describe, expect, it } from 'vitest';
import type { ServiceCatalog } from '../../../../../src/api/services.ts';
import { ephemeralTags } from '../../../../../src/events/ephemeral.ts';
import type { MemberInfo } from '../../../../../src/events/event.ts';
import { LiveView } from '../../../../../src/features/dns/server/live-view.ts';
import { buildInstances, NO_SERVICES } from '../../../../../src/runtime/catalog/instances.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { dnsQuery, responderOf, summary } from '../../../../support/dns.ts';
import { member } from '../../../../support/member.ts';

/** A cluster as `n1` sees it. Member `nN` has the address 10.0.0.N and the Nth role. */
function world(...roles: string[]) {
  let members = roles.map((role, i) =>
    member(`n${i + 1}`, { addr: Uint8Array.of(10, 0, 0, i + 1), tags: new Map([['role', role]]) }),
  );
  const state = {
    now: 0,
    heardAt: 0,
    hasJoined: true,
    hasExited: false,
    pending: [] as string[],
    suspects: new Set<string>(),
  };
  const instancesOf = (one: MemberInfo) => buildInstances(one, NO_SERVICES);
  const services = {
    version: 0,
    instancesOf,
    instances: (wanted) => members.flatMap(instancesOf).filter(({ name }) => name === wanted),
    names: () => [...new Set(roles)],
    pending: () => state.pending,
    onChange: () => () => undefined,
  } satisfies ServiceCatalog;
  const none = new Set<string>();
  const cluster = {
    members: () => members,
    localMember: () => member('n1'),
    peerHealth: () => ({
      heardAt: state.heardAt,
      live: 0,
      suspects: state.suspects,
      flapping: none,
      detours: new Map(),
    }),
    coordinate: () => undefined,
  };
  const latest = { retained: none };
  const start = () =>
    new LiveView(
      {
        cluster,
        services,
        clock: { ...SYSTEM_CLOCK, now: () => state.now },
        hasCoordinates: true,
        maxSilenceMs: 3_000,
        hasJoined: () => state.hasJoined,
        hasExited: () => state.hasExited,
        ownerReports: () => [],
        latest,
      },
      () => undefined,
    );
  const view = start();
  return {
    state,
    view,
    start,
    change(name: string, more: Partial<MemberInfo>): void {
      members = members.map((one) => (one.name === name ? { ...one, ...more } : one));
      services.version += 1;
      view.refresh();
    },
    /** Moves the clock and polls. With `hasContact`, a message from a peer has just arrived. */
    advance(ms: number, hasContact: boolean): void {
      state.now += ms;
      if (hasContact) state.heardAt = state.now;
      view.poll();
    },
    ask: (name: string) => summary(responderOf(view.current).respond(0, dnsQuery(`${name}.reeve`), 'udp')),
    problems: () => view.problems().map(({ text }) => text),
  };
}

const FAILED = { status: 'failed' } as const;

describe('a failed member', () => {
  it('leaves DNS immediately while other members are reachable, and stays out during a later isolation', () => {
    const { change, advance, ask, problems } = world('web', 'web', 'web');
    advance(5_000, true);
    change('n3', FAILED);
    expect([ask('web.service'), ask('n3.node'), problems()]).toEqual(['10.0.0.1, 10.0.0.2', 'nxdomain', []]);
    advance(5_000, false);
    change('n1', {});
    expect(ask('web.service')).toBe('10.0.0.1, 10.0.0.2');
  });

  it('stays listed while this agent is isolated, and for a while after contact returns', () => {
    const { state, change, advance, ask, problems } = world('web', 'web', 'web');
    // A firewall that rejects packets makes every connection attempt look refused.
    state.hasExited = true;
    for (const name of ['n2', 'n3']) {
      advance(4_000, false);
      change(name, FAILED);
      expect(ask('web.service')).toBe('10.0.0.1, 10.0.0.2, 10.0.0.3');
    }
    advance(3_600_000, false);
    expect([ask('n3.node'), problems()]).toEqual([
      '10.0.0.3',
      [expect.stringContaining('still lists failed members')],
    ]);
    advance(1_000, true);
    change('n2', { status: 'alive' });
    expect(ask('web.service')).toBe('10.0.0.1, 10.0.0.2, 10.0.0.3');
    advance(11_000, true);
    expect([ask('web.service'), problems()]).toEqual(['10.0.0.1, 10.0.0.2', []]);
  });

  it.each([
    ['web', '10.0.0.1'],
    ['db', '10.0.0.2'],
  ])('that was the only peer is the last resort for %s, until it is forced to leave', (role, expected) => {
    const { change, advance, ask } = world('web', role);
    advance(4_000, false);
    change('n2', FAILED);
    expect(ask(`${role}.service`)).toBe(expected);
    change('n2', { status: 'left' });
    expect(ask('n2.node')).toBe('nxdomain');
  });

  it('that is ephemeral stays listed during an isolation, without a problem', () => {
    const { change, advance, ask, problems } = world('lb', 'web');
    change('n2', { tags: new Map([['role', 'web'], ...ephemeralTags(true)]) });
    advance(4_000, false);
    change('n2', FAILED);
    expect([ask('web.service'), problems()]).toEqual(['10.0.0.2', []]);
  });

  it('that was the only peer leaves DNS if its host refuses connections', () => {
    const { state, change, advance, ask } = world('web', 'db');
    state.hasExited = true;
    advance(4_000, false);
    change('n2', FAILED);
    expect(ask('db.service')).toBe('nxdomain');
  });
});

describe('a minority', () => {
  const tagged = (role: string, more: object) => ({ tags: new Map(Object.entries({ role, ...more })) });

  it('answers with the last healthy instances, until shortly after the partition', () => {
    const { change, advance, ask, problems } = world('lb', 'lb', 'api', 'api', 'api');
    change('n5', tagged('api', { maint: 'on' }));
    for (const name of ['n3', 'n4', 'n5']) change(name, FAILED);
    advance(3_600_000, true);
    expect([ask('api.service'), problems()]).toEqual([
      '10.0.0.3, 10.0.0.4',
      [expect.stringMatching(/last healthy instances of api .* lost contact with most members/)],
    ]);
    change('n5', { status: 'alive' });
    advance(11_000, true);
    expect(ask('api.service')).toBe('10.0.0.3, 10.0.0.4');
    advance(1_000, true);
    expect([ask('api.service'), problems()]).toEqual(['nxdomain', []]);
  });

  it.each([
    ['healthy', {}, '10.0.0.2'],
    ['failing', { health: 'failing' }, '10.0.0.2'],
    ['drained', { maint: 'on' }, '10.0.0.3'],
  ])('with a %s instance on its own side answers with the best one', (_, tags, expected) => {
    const { change, ask } = world('lb', 'api', 'api', 'db', 'db');
    change('n2', tagged('api', tags));
    for (const name of ['n3', 'n4', 'n5']) change(name, FAILED);
    expect(ask('api.service')).toBe(expected);
  });

  it('omits an instance that failed long before the others', () => {
    const { change, advance, ask } = world('lb', 'lb', 'api', 'api', 'db');
    change('n3', FAILED);
    advance(600_000, true);
    for (const name of ['n4', 'n5']) change(name, FAILED);
    expect(ask('api.service')).toBe('10.0.0.4');
  });

  it('answers while the rest of the majority is only suspected', () => {
    const { state, change, advance, ask } = world('lb', 'lb', 'api', 'db', 'db');
    change('n3', FAILED);
    expect(ask('api.service')).toBe('nxdomain');
    state.suspects = new Set(['n4', 'n5']);
    advance(1_000, true);
    expect(ask('api.service')).toBe('10.0.0.3');
  });

  it('does not result from the loss of ephemeral hosts', () => {
    const { change, ask } = world('lb', 'lb', 'api', 'api', 'api');
    for (const name of ['n3', 'n4', 'n5'])
      change(name, { ...FAILED, ...tagged('api', Object.fromEntries(ephemeralTags(true))) });
    expect(ask('api.service')).toBe('nxdomain');
  });
});

describe('the view', () => {
  it.each([
    ['arrive', [], 0],
    ['are overdue', ['n2'], 5_000],
  ])(
    'is ready once the agent has joined and the definitions %s, and then stays ready',
    (_title, pending, ms) => {
      const { state, view, advance, problems } = world('web', 'web');
      state.hasJoined = false;
      advance(60_000, false);
      expect(problems()).toEqual([expect.stringContaining('SERVFAIL')]);
      Object.assign(state, { hasJoined: true, pending: ['n2'] });
      advance(0, true);
      expect(view.isReady).toBe(false);
      state.pending = pending;
      advance(ms, true);
      Object.assign(state, { hasJoined: false, pending: ['n2'] });
      expect([problems(), view.isReady]).toEqual([[], true]);
    },
  );

  it('reports a service whose instances all fail their checks', () => {
    const { change, ask, problems } = world('web', 'db');
    change('n2', {
      tags: new Map([
        ['role', 'db'],
        ['health', 'failing'],
      ]),
    });
    expect([ask('db.service'), problems()]).toEqual([
      '10.0.0.2',
      [expect.stringContaining('failing instances of db')],
    ]);
  });
});

it('continues an isolation in a view that starts after a reload or a restart, but only while it lasts', () => {
  const { change, advance, start, state } = world('web', 'web', 'web');
  const listed = () =>
    start()
      .current.nodes()
      .map(({ name }) => name);
  advance(4_000, false);
  change('n2', FAILED);
  change('n3', FAILED);
  expect(listed()).toEqual(['n1', 'n2', 'n3']);
  // A new process has received nothing yet.
  Object.assign(state, { heardAt: undefined });
  expect(listed()).toEqual(['n1', 'n2', 'n3']);
  state.heardAt = state.now;
  expect(listed()).toEqual(['n1']);
});
