import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { DrainPeers } from '../../../../src/api/drain.ts';
import { LEGACY_DRAIN_WAIT_MS } from '../../../../src/api/drain.ts';
import { CodedError, messageOf } from '../../../../src/base/errors.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import type { CheckState } from '../../../../src/feature-api/drain.ts';
import { confirmReply, type LocalBalancers, surveyReply } from '../../../../src/features/drain/answers.ts';
import { Drainer } from '../../../../src/features/drain/drainer.ts';
import type { SendDrainRequest } from '../../../../src/features/drain/messages.ts';
import { unlistedReply } from '../../../../src/features/jobs/target/plan-answers.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { member } from '../../view-policy/samples.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const PLAIN: LocalBalancers = { balancers: [], dnsTtlMs: undefined };
const SERF = new CodedError('ERR_DIRECT_UNSUPPORTED', 'no direct channel');
const UNREACHABLE = new CodedError('ERR_DIRECT_UNREACHABLE', 'connection refused');

function balancer(
  unapplied: () => string | undefined = () => undefined,
  filter = viewFilter({}),
): LocalBalancers {
  return { balancers: [{ label: "renderer 'haproxy'", filter, unapplied }], dnsTtlMs: undefined };
}

const peers = (balancers: readonly string[], more: Partial<DrainPeers> = {}): DrainPeers => ({
  balancers,
  legacy: false,
  dnsTtlMs: 0,
  ...more,
});

/** The drain service of `web1`. Each other member replies as its entry in `cluster` describes, or fails with that error. */
function rig(cluster: Record<string, LocalBalancers | CodedError>) {
  const state = {
    tag: 'run 2',
    gossiped: 'run 2',
    gone: [] as MemberInfo[],
    expectedBack: [] as MemberInfo[],
    unpassed: [] as string[],
    saved: Promise.resolve<string | undefined>(undefined),
    checks: [{ name: 'up', services: ['db'], isFailing: false }] as CheckState[],
    handovers: [] as string[],
    notVoting: [] as string[],
    units: new Map<string, boolean>(),
    ports: [] as number[],
    isRechecking: false,
    inFlight: 0,
    mostInFlight: 0,
  };
  const asked: string[] = [];
  const waits: string[] = [];
  const send = async (name: string, topic: string, { maint = '' }: { maint?: string }) => {
    asked.push(name);
    state.inFlight += 1;
    state.mostInFlight = Math.max(state.mostInFlight, state.inFlight);
    await Promise.resolve();
    state.inFlight -= 1;
    const local = cluster[name] ?? (name === 'web1' ? PLAIN : UNREACHABLE);
    if (local instanceof CodedError) throw local;
    const target = member('web1', 'alive', { maint: state.gossiped });
    return topic === 'drain-survey'
      ? { ...surveyReply(local), listsSender: true }
      : { ...confirmReply(local, target, maint), ports: [80, 81] };
  };
  const drainer = new Drainer({
    clock: {
      ...SYSTEM_CLOCK,
      after: (ms, action) => {
        const timer = setTimeout(action, ms);
        return () => clearTimeout(timer);
      },
    },
    self: 'web1',
    serving: {
      record: async () => undefined,
      completeRecord: async () => undefined,
      settle: () => undefined,
      awaitReachable: async () => ({ text: undefined, isLost: false }),
      awaitUsed: async () => ({ text: undefined, isLost: false }),
    },
    send: send as SendDrainRequest,
    members: () => [...Object.keys(cluster).map((name) => member(name)), ...state.gone],
    expectedBack: () => state.expectedBack,
    addresses: () => [],
    maintenanceTag: () => state.tag,
    balancerUnits: async () => state.units,
    listeningPorts: async () => state.ports,
    maintenance: {
      isKeptByJob: true,
      jobReason: undefined,
      beginForJob: () => state.saved,
      endForJob: () => state.saved,
    },
    duties: {
      availability: async () => [
        { name: 'vip', report: { voters: ['a', 'b', 'web1'], not_voting: state.notVoting } },
      ],
      held: () => [],
      handovers: async (held) => (held.has('vip') ? state.handovers : []),
    },
    checks: {
      checkStates: () => state.checks,
      recheck(until, isWanted) {
        state.isRechecking = true;
        until.addEventListener('abort', () => Object.assign(state, { isRechecking: false }));
        return () => [
          ...state.unpassed,
          ...state.checks.flatMap(({ name, isFailing }) => (isFailing && isWanted(name) ? [name] : [])),
        ];
      },
    },
  });
  const ended = new AbortController();
  const onWaiting = (text: string): void => void waits.push(text);
  const options = { timeoutMs: 10_000, extraWaitMs: 0, signal: ended.signal, onWaiting };
  return { drainer, state, asked, waits, ended, options };
}

/** Returns a function that advances the time, and then reports `pending`, `done` or the error of the promise. */
function watch(promise: Promise<unknown>): (ms: number) => Promise<string> {
  let outcome = 'pending';
  void promise
    .then(() => 'done', messageOf)
    .then((text) => {
      outcome = text;
    });
  return (ms) => vi.advanceTimersByTimeAsync(ms).then(() => outcome);
}

describe('entering maintenance', () => {
  it('fails if the maintenance cannot be saved, because a reboot would end it', async () => {
    const { drainer, state } = rig({});
    state.saved = Promise.resolve('no space left on device');
    await expect(drainer.enter('1', 'reboot')).rejects.toThrow('no space left on device');
    state.saved = new Promise(() => undefined);
    const outcome = watch(drainer.enter('1', 'reboot'));
    expect([await outcome(59_000), await outcome(1_000)]).toEqual([
      'pending',
      expect.stringContaining('does not respond'),
    ]);
  });
});

describe('the survey', () => {
  it('finds balancers and DNS servers, and reports the members that cannot answer', async () => {
    const { drainer, state, ended } = rig({
      lb: balancer(),
      dns: { balancers: [], dnsTtlMs: 5_000 },
      app: PLAIN,
      own: balancer(undefined, viewFilter({ self: 'only' })),
      serf: SERF,
      mute: UNREACHABLE,
      embedded: new CodedError('ERR_DIRECT_TOPIC', 'no handler'),
    });
    state.gone = [member('dead', 'failed'), member('retired', 'left')];
    expect(await drainer.survey(ended.signal)).toEqual({
      peers: { balancers: ['dns', 'lb', 'mute'], legacy: true, dnsTtlMs: 5_000 },
      notes: [
        expect.stringMatching(/at least 30s.*: embedded and serf\.$/),
        expect.stringMatching(/did not answer.*: mute\.$/),
        expect.stringMatching(/failed members.*: dead\.$/),
      ],
    });
  });

  it('keeps the inherited balancers that it cannot ask, and names other stopped agents', async () => {
    const { drainer, state, ended } = rig({ app: PLAIN });
    state.gone = [member('dead', 'failed'), member('lb', 'left'), member('other', 'left')];
    state.expectedBack = state.gone;
    expect(
      await drainer.survey(ended.signal, peers(['app', 'dead', 'lb', 'unseen'], { dnsTtlMs: 5 })),
    ).toEqual({
      peers: peers(['dead', 'lb', 'unseen'], { dnsTtlMs: 5 }),
      notes: [expect.stringMatching(/Stopped agents: other\.$/)],
    });
  });

  it('asks each member once per run, including members that join later', async () => {
    const cluster: Record<string, LocalBalancers> = { app: PLAIN };
    const { drainer, asked, ended } = rig(cluster);
    const [first] = await Promise.all([drainer.survey(ended.signal), drainer.survey(ended.signal)]);
    expect(first.notes).toEqual([expect.stringContaining('No member has a renderer')]);
    cluster['lb'] = balancer();
    expect((await drainer.survey(ended.signal)).peers.balancers).toEqual(['lb']);
    expect(asked).toEqual(['app', 'lb']);
  });
});

describe('a drain', () => {
  it('waits for the balancer, then for the DNS TTL, then for open connections', async () => {
    let reason: string | undefined = 'is applying the change';
    const { drainer, waits, options } = rig({
      lb: balancer(() => reason),
      dns: { balancers: [], dnsTtlMs: 3_000 },
    });
    const outcomeIn = watch(drainer.awaitDrained(peers(['dns', 'lb']), { ...options, extraWaitMs: 20_000 }));
    await outcomeIn(50);
    reason = undefined;
    expect([await outcomeIn(23_000), await outcomeIn(100)]).toEqual(['pending', 'done']);
    expect(waits).toEqual([
      "waiting for lb: renderer 'haproxy' is applying the change",
      'waiting 3s for cached DNS answers to expire',
      'waiting 20s for open connections to finish',
    ]);
  });

  it('fails with the name and the reason of each member that does not confirm', async () => {
    const { drainer, asked, options } = rig({
      a: balancer(),
      b: balancer(() => 'is on hold'),
      c: UNREACHABLE,
    });
    expect(await watch(drainer.awaitDrained(peers(['a', 'b', 'c']), options))(10_000)).toBe(
      "the drain was not confirmed within 10s by b: renderer 'haproxy' is on hold; c: the member has not answered (connection refused)",
    );
    expect(asked.filter((name) => name === 'a')).toHaveLength(1);
    expect(asked.filter((name) => name === 'b').length).toBeLessThan(30);
  });

  it('is not confirmed by a member that still has the maintenance tag of an earlier run', async () => {
    const { drainer, state, options } = rig({ lb: balancer() });
    state.gossiped = 'run 1';
    const outcomeIn = watch(drainer.awaitDrained(peers(['lb']), options));
    expect(await outcomeIn(1_000)).toBe('pending');
    state.gossiped = 'run 2';
    expect(await outcomeIn(1_000)).toBe('done');
  });

  it("waits for the host's own handlers", async () => {
    const { drainer, options } = rig({ web1: balancer(() => 'is on hold') });
    expect(await watch(drainer.awaitDrained(peers([]), options))(10_000)).toContain('by web1: ');
  });

  it.each([
    ['the survey has found', peers([], { legacy: true })],
    ['a silent member turns out to be', peers(['serf'])],
  ])('takes the fixed time if %s a Serf agent', async (_when, given) => {
    const { drainer, options } = rig({ serf: SERF });
    const outcomeIn = watch(drainer.awaitDrained(given, options));
    expect([await outcomeIn(LEGACY_DRAIN_WAIT_MS - 1), await outcomeIn(1)]).toEqual(['pending', 'done']);
  });

  it.each([
    ['has left', member('lb', 'left'), expect.stringContaining('not confirmed')],
    ['went down in maintenance mode', member('lb', 'failed', { maint: 'reboot' }), 'done'],
    ['has failed', member('lb', 'failed'), expect.stringContaining('not confirmed')],
  ])('decides by the status of a silent balancer that %s', async (_what, gone, expected) => {
    const { drainer, state, options } = rig({ lb: UNREACHABLE });
    state.gone = [gone];
    expect(await watch(drainer.awaitDrained(peers(['lb']), options))(10_000)).toEqual(expected);
  });

  it('stops waiting for a silent member that has been removed from the list', async () => {
    const cluster: Record<string, CodedError> = { dead: UNREACHABLE };
    const { drainer, options } = rig(cluster);
    const survey = await drainer.survey(options.signal);
    delete cluster['dead'];
    const outcomeIn = watch(drainer.awaitDrained(survey.peers, options));
    expect([await outcomeIn(4_000), await outcomeIn(3_000)]).toEqual(['pending', 'done']);
    expect((await drainer.survey(options.signal)).peers.balancers).toEqual([]);
  });

  it.each([{}, { maint: 'work' }])(
    'waits for a balancer not seen since a restart, with the saved tags %j',
    async (tags) => {
      const { drainer, state, options } = rig({});
      state.expectedBack = [member('lb', 'failed', tags)];
      expect(await watch(drainer.awaitDrained(peers(['lb']), options))(10_000)).toContain('not confirmed');
    },
  );

  it('fails if an operator ends maintenance mode before the job starts', async () => {
    const { drainer, state, options } = rig({});
    const outcomeIn = watch(drainer.awaitDrained(peers([]), { ...options, extraWaitMs: 5_000 }));
    await outcomeIn(1_000);
    state.tag = '';
    expect(await outcomeIn(4_000)).toBe('an operator turned maintenance mode off during the drain');
  });

  it.each([[['lb']], [[]]])('ends at once when it is cancelled, with the balancers %j', async (names) => {
    const { drainer, ended, options } = rig({ lb: UNREACHABLE });
    const outcomeIn = watch(drainer.awaitDrained(peers(names), { ...options, extraWaitMs: 5_000 }));
    await outcomeIn(1_000);
    ended.abort(new Error('cancelled'));
    expect([await outcomeIn(0), vi.getTimerCount()]).toEqual(['cancelled', 0]);
  });

  it('asks 1,000 balancers with few concurrent requests, and keeps the error short', async () => {
    const names = Array.from({ length: 1_000 }, (_, index) => `lb${index}`);
    const { drainer, state, options } = rig(Object.fromEntries(names.map((name) => [name, UNREACHABLE])));
    const outcomeIn = watch(drainer.awaitDrained(peers(names), { ...options, timeoutMs: 150 }));
    expect(await outcomeIn(150)).toMatch(/lb2: [^;]*; and 997 other members$/);
    expect(state.mostInFlight).toBe(16);
  });
});

describe('the return to service', () => {
  it('waits until the balancer has applied the end of the maintenance', async () => {
    const { drainer, state, options } = rig({ lb: balancer() });
    state.tag = '';
    const outcomeIn = watch(drainer.awaitReturned(peers(['lb']), options));
    expect(await outcomeIn(1_000)).toBe('pending');
    state.gossiped = '';
    expect(await outcomeIn(1_000)).toBe('done');
  });

  it('asks nobody if an operator keeps the host in maintenance mode', async () => {
    const { drainer, asked, options } = rig({ lb: UNREACHABLE });
    expect(await drainer.awaitReturned(peers(['lb']), options)).toContain('stays in maintenance mode');
    expect(asked).toEqual([]);
  });
});

describe('the wait for checks', () => {
  it('ends when no check is left, and stops the frequent probes', async () => {
    const { drainer, state, options } = rig({});
    state.unpassed = ["check 'web' has no new result yet"];
    const outcomeIn = watch(drainer.awaitChecks(options));
    expect([await outcomeIn(1_000), state.isRechecking]).toEqual(['pending', true]);
    state.unpassed = [];
    expect([await outcomeIn(100), state.isRechecking]).toEqual(['done', false]);
  });

  it('returns a note only if the host has no checks', async () => {
    const { drainer, state, options } = rig({});
    expect(await drainer.awaitChecks(options)).toBeUndefined();
    state.checks = [];
    expect(await drainer.awaitChecks(options)).toContain('no health checks');
  });

  it('requires the units that ran before the job to keep running, even without checks', async () => {
    const { drainer, state, options } = rig({});
    state.checks = [];
    state.units.set('haproxy', true).set('nginx', false);
    const { units } = await drainer.awaitDrained(peers([]), options);
    expect(await watch(drainer.awaitChecks({ ...options, units }))(600)).toBe('done');
    const outcomeIn = watch(drainer.awaitChecks({ ...options, units }));
    await outcomeIn(100);
    state.units.set('haproxy', false);
    expect(await outcomeIn(11_000)).toContain('10s: haproxy ran before the job, but is not running');
  });

  it("without checks, waits until a balancer's port is open again, if it was open before", async () => {
    const { drainer, state, options } = rig({ lb: balancer() });
    Object.assign(state, { checks: [], ports: [22, 80] });
    const programs = await drainer.awaitDrained(peers(['lb']), options);
    expect(programs.ports).toEqual([80]);
    state.ports = [];
    const wait = (more = {}) => watch(drainer.awaitChecks({ ...options, ...programs, ...more }));
    expect(await wait()(11_000)).toContain('port 80, which was open before the job');
    expect(await wait({ listed: [] })(0)).toBe('done');
    const outcomeIn = wait();
    expect(await outcomeIn(5_000)).toBe('pending');
    state.ports = [80];
    expect(await outcomeIn(1_100)).toBe('done');
  });

  it('watches no port on a host with checks', async () => {
    const { drainer, state, options } = rig({ lb: balancer() });
    state.ports = [80];
    expect((await drainer.awaitDrained(peers(['lb']), options)).ports).toEqual([]);
  });

  it('names the failing check after the timeout', async () => {
    const { drainer, state, options } = rig({});
    state.unpassed = ["check 'web' fails: HTTP 500"];
    expect(await watch(drainer.awaitChecks(options))(10_000)).toBe(
      "the checks did not pass within 10s: check 'web' fails: HTTP 500",
    );
  });
});

describe('the duties of a drained host', () => {
  it('delay the drain until they have moved, and drain_wait begins afterwards', async () => {
    const { drainer, state, waits, options } = rig({});
    state.handovers = ["db2 to acquire the duty 'vip'"];
    const outcomeIn = watch(
      drainer.awaitDrained(peers([]), { ...options, duties: ['vip'], extraWaitMs: 1_000 }),
    );
    expect([await outcomeIn(5_000), waits]).toEqual([
      'pending',
      ["waiting for db2 to acquire the duty 'vip'"],
    ]);
    state.handovers = [];
    expect([await outcomeIn(900), await outcomeIn(400)]).toEqual(['pending', 'done']);
  });

  it('share the drain timeout with the balancers', async () => {
    const { drainer, state, options } = rig({ lb: balancer() });
    Object.assign(state, { gossiped: '', handovers: ["this host to release the duty 'vip'"] });
    const outcomeIn = watch(drainer.awaitDrained(peers(['lb']), { ...options, duties: ['vip'] }));
    await outcomeIn(5_000);
    state.gossiped = state.tag;
    expect(await outcomeIn(5_400)).toContain('not handed over within 10s (waiting for this host to release');
  });
});

describe('the selection of checks', () => {
  const CHECKS: CheckState[] = [
    { name: 'is-primary', services: ['db-primary'], isFailing: true },
    { name: 'up', services: ['db', 'db-primary'], isFailing: true },
    { name: 'disk', services: [], isFailing: true },
    { name: 'cache', services: ['cache'], isFailing: false },
  ];

  it('excuses only a failing check of other services, and only with -service', () => {
    const { drainer, state } = rig({});
    state.checks = CHECKS;
    expect(drainer.baseline(['DB']).excusedChecks).toEqual(['is-primary']);
    expect(drainer.baseline([]).excusedChecks).toEqual([]);
  });

  it.each([
    [{ excused: ['is-primary'] }, '10s: up; disk'],
    [{ listed: ['is-primary'], excused: ['is-primary'] }, '10s: is-primary'],
    [{ listed: ['cache'] }, 'done'],
  ])('with %j ends with %s', async (selection, expected) => {
    const { drainer, state, options } = rig({});
    state.checks = CHECKS;
    expect(await watch(drainer.awaitChecks({ ...options, ...selection }))(10_100)).toContain(expected);
  });

  it('reports the services that have a check which the job does not list', () => {
    expect(unlistedReply(CHECKS, ['up', 'cache']).services).toEqual(['db-primary']);
    expect(unlistedReply(CHECKS, undefined).services).toEqual([]);
  });
});

it.each([
  ['ends when the voter has recovered', [], 'done'],
  ['fails at the timeout', ['b'], 'without a majority of its 3 voters (unavailable: b)'],
])('a drain before a reboot waits for a voter that cannot vote, and %s', async (_, notVoting, text) => {
  const { drainer, state, options } = rig({ a: PLAIN, b: PLAIN });
  state.notVoting = ['b'];
  const outcome = watch(drainer.awaitDrained(peers([]), { ...options, sparesVoters: true }));
  expect(await outcome(5_000)).toBe('pending');
  state.notVoting = notVoting;
  expect(await outcome(6_000)).toContain(text);
});

it.each([
  [true, 'pending', 'unavailable: b'],
  [false, 'done', 'done'],
])(
  'a drain waits at most 20 s for a failed voter, and only before a reboot (%s)',
  async (sparesVoters, first, last) => {
    const { drainer, state, options } = rig({ a: PLAIN });
    state.gone = [member('b', 'failed')];
    const outcome = watch(drainer.awaitDrained(peers([]), { ...options, timeoutMs: 300_000, sparesVoters }));
    expect([await outcome(15_000), await outcome(6_000)]).toEqual([first, expect.stringContaining(last)]);
  },
);
