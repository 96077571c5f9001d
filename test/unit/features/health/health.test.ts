import { describe, expect, it } from 'vitest';
import type { CheckRecord } from '../../../../src/api/checks.ts';
import { settlingStep } from '../../../../src/api/handlers.ts';
import type { MaintRecord } from '../../../../src/api/maintenance.ts';
import { VERSION } from '../../../../src/base/release.ts';
import { checkProblems } from '../../../../src/features/checks/feature.ts';
import { type HealthSources, healthOf } from '../../../../src/features/health/health.ts';
import { maintenanceProblems } from '../../../../src/features/maintenance/feature.ts';
import { rendererProblems } from '../../../../src/features/render/problems.ts';
import { handlerProblems } from '../../../../src/handlers/operator/health-warnings.ts';
import { member } from '../../../support/member.ts';
import { HANDLERS, RENDERERS } from '../../servers/http/runs.ts';

const IN_SERVICE: MaintRecord = { node: 'self', on: false, notes: [] };

/** Creates a healthy node in a cluster of two. A test changes the inputs of the health report through `given`. */
function node() {
  const given = {
    state: 'alive',
    score: '0',
    members: [member('self'), member('other')],
    addresses: ['10.0.0.1'],
    unjoined: [] as string[],
    behind: 0,
    heardAt: 0 as number | undefined,
    suspects: new Set<string>(),
    detours: new Map<string, 'others' | 'tcp'>(),
    flapping: new Set<string>(),
    needsRestart: [] as string[],
    needsStop: false,
    network: new Map<string, string>(),
    renderers: [] as (typeof RENDERERS)[number][],
    handlers: [] as (typeof HANDLERS)[number][],
    checks: [] as CheckRecord[],
    maintenance: IN_SERVICE,
  };
  const sources = {
    cluster: {
      get state() {
        return given.state;
      },
      localMember: () => member('self'),
      members: () => given.members,
      stats: () => new Map([['health_score', given.score]]),
      counters: () => new Map([['snapshot-behind', given.behind]]),
      peerHealth: () => ({
        heardAt: given.heardAt,
        suspects: given.suspects,
        detours: given.detours,
        flapping: given.flapping,
      }),
      remembered: () => [],
      joinSourceCounts: new Map(),
      keyEvidence: () => ({ undecryptable: [], installed: 1 }),
      joinFailures: () =>
        given.unjoined.map((cause, i) => ({
          cause,
          target: { address: { ip: `10.0.0.${i + 1}`, port: 7946 } },
        })),
    },
    config: () => ({
      profile: 'lan',
      bind: { ip: '10.0.0.9', port: 7946 },
      values: { start_join: [], retry_join: given.addresses, anchors: [], discover: '' },
    }),
    network: { problems: () => given.network },
    needsRestart: () => given.needsRestart,
    needsStop: () => given.needsStop,
    featureProblems: () => [
      ...maintenanceProblems(given.maintenance),
      ...handlerProblems(given.handlers.map((record) => ({ record, settlingStep: record.settlingStep }))),
      ...checkProblems(given.checks),
      ...rendererProblems(given.renderers),
    ],
  } as unknown as HealthSources;
  return { given, sources, health: () => healthOf(sources) };
}

const whats = ({ problems }: ReturnType<typeof healthOf>): string[] =>
  problems.map(({ what, severity }) => `${severity} ${what}`);

describe('the packaged service without a key', () => {
  function packaged(addresses: string[]) {
    const { given, sources, health } = node();
    const rule = { isClosed: true, lacksFile: false };
    Object.assign(given, { addresses, members: [member('self')], heardAt: undefined });
    Object.assign(sources, { plainRule: { isClosed: () => rule.isClosed, lacksFile: () => rule.lacksFile } });
    return { given, sources, rule, health };
  }

  it('is not ready with a join address, and gives the fix until the file exists', () => {
    const { given, rule, health } = packaged(['10.0.0.1']);
    given.unjoined = [undefined];
    expect(health()).toMatchObject({
      ready: false,
      problems: [{ next: expect.stringContaining('sudo touch /etc/reeve/plain') }],
    });
    rule.isClosed = false;
    expect(health().ready).toBe(true);
    expect(JSON.stringify(health())).not.toContain('touch');
  });

  it('is healthy alone, until it has refused gossip', () => {
    const { sources, health } = packaged([]);
    expect(health()).toMatchObject({ status: 'ok', ready: true });
    sources.cluster.counters = () => new Map([['drop:closed', 1]]);
    expect(health()).toMatchObject({ status: 'warning', ready: true });
  });

  it('warns while it is open without the file', () => {
    const { rule, health } = packaged([]);
    Object.assign(rule, { isClosed: false, lacksFile: true });
    expect(health().problems).toMatchObject([
      { text: expect.stringContaining('/etc/reeve/plain is missing') },
    ]);
    rule.lacksFile = false;
    expect(health().status).toBe('ok');
  });
});

describe('a restarted node that lists only a remembered failure', () => {
  it('is reported as alone until a peer answers', () => {
    const { given, health } = node();
    given.members = [member('self'), member('other', { status: 'failed' })];
    given.heardAt = undefined;
    expect(whats(health())).toEqual(['warning alone']);
  });
});

describe('a flapping member', () => {
  it('is reported, because it is listed as alive but is missing from files', () => {
    const { given, health } = node();
    given.flapping.add('other');
    expect(whats(health())).toEqual(['warning flapping']);
    expect(health().problems[0]?.text).toContain('the link to other is flapping');
  });

  it("is advised to join with an address, because 'join' fails without one", () => {
    const { given, health } = node();
    given.flapping.add('other');
    expect(health().problems[0]?.next).toContain("'reeve join ADDRESS'");
  });
});

describe('a node out of service', () => {
  it('reports who took it out of service and which checks fail, without their output', () => {
    const last = { verdict: 'failing', text: 'HTTP 503', output: 'secret', at: '', duration_ms: 1 };
    const { given, health } = node();
    given.maintenance = { ...IN_SERVICE, on: true, by: 'anna', reason: 'new disk' };
    given.checks = [{ name: 'web', verdict: 'failing', last } as CheckRecord];
    const { problems } = health();
    expect(problems.map(({ text }) => text)).toEqual([
      'this node is in maintenance mode, started by anna: new disk',
      "check 'web' fails: HTTP 503",
    ]);
    expect(JSON.stringify(problems)).not.toContain('secret');
  });
});

describe('the health of an agent', () => {
  it('is ok if there are no problems', () => {
    expect(node().health()).toEqual({
      node: 'self',
      status: 'ok',
      live: true,
      ready: true,
      score: 0,
      version: VERSION,
      problems: [],
    });
  });

  it.each([
    [
      'the node receives no gossip',
      { network: new Map([['peers', 'it hears nobody']]) },
      'critical peers',
      true,
    ],
    ['the node has lost its address', { network: new Map([['address', 'lost']]) }, 'critical address', false],
    ['the node is leaving', { state: 'leaving' }, 'critical state', false],
    ['the node is slow', { score: '3' }, 'warning score', true],
    ['a peer is reachable only over TCP', { detours: new Map([['other', 'tcp']]) }, 'warning udp', true],
    ['the node has found no peers', { members: [member('self')] }, 'warning alone', true],
    ['the snapshot is out of date', { behind: 1 }, 'warning snapshot', true],
    ['a reloaded setting needs a restart', { needsRestart: ['keyring_file'] }, 'warning settings', true],
    ['a guard holds a file', { renderers: [...RENDERERS] }, 'warning renderer', true],
  ])('reports that %s', (_what, change, problem, ready) => {
    const { given, health } = node();
    Object.assign(given, change);
    expect([whats(health()), health().ready]).toEqual([[problem], ready]);
    expect(health().status).toBe(problem.split(' ')[0]);
    for (const { text, next } of health().problems) expect([text, next]).not.toContain('');
  });

  it('names unresponsive members as the first possible cause, and ignores members that other peers can reach', () => {
    const { given, health } = node();
    Object.assign(given, { score: '2', suspects: new Set(['other']) });
    expect(health().problems[0]).toMatchObject({
      text: expect.stringMatching(/^other did not respond, or this node is too slow/),
      next: expect.stringContaining('reeve why'),
    });
    Object.assign(given, { score: '0', detours: new Map([['other', 'others']]) });
    expect(health().status).toBe('ok');
  });

  it('does not report being alone if there are no members to join', () => {
    const { given, health } = node();
    Object.assign(given, { members: [member('self')], addresses: [] });
    expect(health().status).toBe('ok');
  });

  it.each([
    ['different-keys', 'has a different encryption key'],
    ['own-key-missing', 'uses encryption, and this node has no key'],
    ['peer-has-no-key', 'has no encryption key, and this node has a key'],
    ['label', 'not as a member of this cluster'],
  ])('reports how an incompatible peer differs from this node: %s', (failure, difference) => {
    const { given, health } = node();
    Object.assign(given, { members: [member('self')], unjoined: [failure, failure, undefined] });
    const [problem, ...more] = health().problems;
    expect(more).toEqual([]);
    expect(problem?.text).toBe(
      `this node is alone: 10.0.0.1 responds, but ${difference} (and 1 more with the same problem)`,
    );
    if (failure === 'own-key-missing') expect(problem?.next).toMatch(/reeve join -timeout.*keyring_file/);
    given.members = [member('self'), member('other')];
    expect(health().status).toBe('ok');
  });

  it('does not ask for approval of a hold that only waits for the cluster', () => {
    const { given, health } = node();
    const holds = [{ guard: 'settle', text: 'waiting for the cluster' }];
    given.renderers = RENDERERS.slice(0, 1).map((renderer) => ({ ...renderer, holds }));
    given.handlers = HANDLERS.slice(0, 1).map((handler) => ({
      ...handler,
      holds: ['settle: waiting'],
      settlingStep: settlingStep(false),
    }));
    expect(whats(health())).toEqual(['warning renderer', 'warning handler']);
    for (const { next } of health().problems) expect(next).toMatch(/^wait; if the hold does not end/);
  });

  it('names handlers that fail or are held, without their output', () => {
    const { given, health } = node();
    given.handlers = [...HANDLERS];
    given.renderers = RENDERERS.map((renderer) => ({ ...renderer, holds: [] }));
    expect(whats(health())).toEqual([
      'warning renderer',
      'warning handler',
      'warning handler',
      'warning handler',
    ]);
    expect(JSON.stringify(health())).toContain("handler 'dns' is held: too few members");
    expect(JSON.stringify(health())).not.toContain('s3cret');
  });
});

it('does not suggest a firewall problem if the unresponsive peer has another key', () => {
  const { given, health } = node();
  given.members = [member('self')];
  given.network.set('peers', 'this node has received no gossip');
  given.unjoined = ['different-keys'];
  expect(health().problems[0]).toMatchObject({ what: 'peers', next: expect.stringContaining('join -force') });
});

it('warns about a health score of 1 only after 30 s', () => {
  const { given, sources } = node();
  given.score = '1';
  expect([29_000, 30_000].map((raisedForMs) => whats(healthOf({ ...sources, raisedForMs })))).toEqual([
    [],
    ['warning score'],
  ]);
});

it('stays healthy while a restart hands the node over', () => {
  const { given, sources, health } = node();
  given.state = 'shutdown';
  sources.cluster.isHandedOver = true;
  expect(health()).toMatchObject({ status: 'ok', live: true, ready: true });
});

it('advises a stop and a start if reeve restart would refuse the changed keys', () => {
  const { given, health } = node();
  given.needsRestart = ['bind'];
  const advice = (): string | undefined => health().problems.find(({ what }) => what === 'settings')?.next;
  expect(advice()).toContain("'reeve restart'");
  given.needsStop = true;
  expect(advice()).toMatch(/^stop and start the agent/);
});

it('names the kind of a join address that returns nothing, but not its command, until it returns an address', () => {
  const { given, sources, health } = node();
  given.members = [member('self')];
  sources.cluster.joinSourceCounts.set('exec:discover key=SECRET', 0);
  expect(health().problems).toMatchObject([
    { what: 'alone', text: expect.stringContaining("its 'exec:' join address returned no address") },
  ]);
  expect(JSON.stringify(health())).not.toContain('SECRET');
  sources.cluster.joinSourceCounts.set('exec:discover key=SECRET', 1);
  expect(health().problems[0].text).toBe('this node has found no other member yet');
});

it('names a leave as the reason why the node is alone', () => {
  const { given, sources, health } = node();
  given.members = [member('self')];
  Object.assign(sources, { isRetired: () => true });
  expect(health().problems).toMatchObject([{ what: 'alone', text: expect.stringContaining('has left') }]);
});
