import { describe, expect, it } from 'vitest';
import { REPAIR_STEP } from '../../../../src/api/releases.ts';
import type { AgentClient } from '../../../../src/cli/command.ts';
import { unrepeatedProblems } from '../../../../src/cli/commands/status/problems.ts';
import { type FakeWorld, member, run } from '../fake-context.ts';

const tags = (values: Record<string, string>) => ({ tags: new Map(Object.entries(values)) });
const MEMBERS = [
  member('web1', tags({ role: 'web', 'reeve.services': 'digest.A', 'duty.vip': '3' })),
  member('web2', { ...tags({ role: 'web' }), status: 'failed' }),
  member('web3', { ...tags({ role: 'web' }), status: 'left' }),
  member('web4', { status: 'left', expectedBack: true }),
];

/** Runs a command against an agent that, like Serf, closes the connection after an unsupported request. */
function runWith(
  replies: Record<string, unknown>,
  words: string[],
  world: FakeWorld = {},
  members = MEMBERS,
) {
  let isClosed = false;
  const call = async (name: string): Promise<unknown> => {
    if (isClosed) throw new Error('client closed');
    const reply = replies[name];
    if (reply instanceof Error) throw reply;
    if (reply !== undefined) return reply;
    isClosed = true;
    throw new Error('Unsupported command');
  };
  const stats = async () => new Map([['agent', new Map([['name', 'web1']])]]);
  return run(words, {
    ...world,
    client: { call: call as AgentClient['call'], stats, membersFiltered: async () => members },
  });
}

const status = (replies: Record<string, unknown>, ...words: string[]) =>
  runWith(replies, ['status', ...words]);

const many = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

function jobRun(job: string, state: string, hoursAgo: number, counts: Record<string, number> = {}) {
  const startedAt = new Date(Date.now() - hoursAgo * 3_600_000).toISOString();
  return { id: '20261226-060102-k3x9qa', job, state, startedAt, total: 10, counts };
}

describe('reeve status', () => {
  it('lists the runs that are active, interrupted or recently failed, and no other runs', async () => {
    const runs = [
      jobRun('backup', 'failed', 1, { failed: 1, 'not-started': 9 }),
      jobRun('deploy', 'running', 2, { succeeded: 2, draining: 1, waiting: 7 }),
      jobRun('fine', 'succeeded', 3),
      jobRun('stopped', 'cancelled', 4),
      jobRun('old', 'failed', 30),
      jobRun('reboot', 'interrupted', 100, { succeeded: 4, unknown: 1, waiting: 5 }),
    ];
    const replies = {
      health: { problems: [] },
      duties: { duties: [] },
      services: { services: [] },
      jobs: { runs },
    };
    expect((await status(replies)).stdout).toContain(
      [
        'Jobs: 1 running, 1 interrupted, 1 failed in the last 24 hours',
        '  deploy  20261226-060102-k3x9qa  running      2/10 succeeded, 1 draining',
        '  reboot  20261226-060102-k3x9qa  interrupted  4/10 succeeded, 1 unknown',
        '  backup  20261226-060102-k3x9qa  failed       0/10 succeeded, 1 failed',
        '',
        'Problems',
      ].join('\n'),
    );
    expect(JSON.parse((await status(replies, '-json')).stdout).runs).toEqual([runs[1], runs[5], runs[0]]);
  });

  it('shows members, services, duties and problems', async () => {
    const { code, stdout } = await status({
      health: { problems: [] },
      duties: { duties: [{ name: 'vip', owners: [{ node: 'web1' }] }] },
      services: { services: [{ name: 'api', healthy: 0, total: 1 }] },
      jobs: { runs: [] },
      'cluster-health': { problems: [], silent: [], not_asked: [] },
    });
    expect(code).toBe(0);
    expect(stdout.split('\n').filter(Boolean)).toEqual([
      'Cluster status as seen by web1',
      'Members: 1 alive, 1 failed, 1 stopped, 1 left',
      '  Stopped and expected back: web4',
      'Services: 1 (healthy/total instances)',
      '  api  0/1',
      'Duties: 1',
      '  vip  web1',
      'Problems: 2',
      '  - 1 service without a healthy instance: api',
      '    for details, run: reeve services api',
      '  - 1 member failed: web2',
      '    for details, run: reeve why web2',
    ]);
  });

  it('reports a long stop, and only those services of a stopped host that have no other host', async () => {
    const absent = [{ name: 'web4', services: ['api', 'db'], overdue: true }];
    const { stdout } = await status({
      health: { problems: [] },
      duties: { duties: [] },
      services: { services: [{ name: 'api', healthy: 1, total: 1 }] },
      jobs: { runs: [] },
      'cluster-health': { problems: [], silent: [], not_asked: [], absent },
    });
    expect(stdout).toContain('api  1/1');
    expect(stdout).toContain('without a healthy instance: db\n    for details, run: reeve why web4');
    expect(stdout).toContain('1 member stopped for more than 10 minutes: web4');
  });

  it('fits a large cluster in 80 by 24 cells with unhealthy entries first, and keeps all entries in JSON', async () => {
    const long = 'x'.repeat(100);
    const replies = {
      health: {
        problems: many(30, () => ({ what: 'x', severity: 'warning', text: `a\n${long}`, next: long })),
      },
      duties: { duties: many(40, (at) => ({ name: `d${at}${long}`, acting: at === 39 ? [] : [long] })) },
      services: { services: many(500, (at) => ({ name: `s${at}`, healthy: at === 499 ? 0 : 3, total: 3 })) },
      jobs: { runs: many(50, () => jobRun(`a\n${long}`, 'running', 0)) },
    };
    const { stdout } = await runWith(replies, ['status'], { screen: { interactive: true } });
    const lines = stdout.trimEnd().split('\n');
    expect(lines.length).toBeLessThan(24);
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
    expect(stdout).toMatch(/instances\)\n {2}s499 {2}0\/3/);
    expect(stdout).toMatch(/Duties: 40\n {2}d39x+… {2}no owner/);
    expect(stdout).toMatch(/and \d+ more; 'reeve services' lists all/);
    expect(JSON.parse((await status(replies, '-json')).stdout).services).toHaveLength(500);
  });

  it('counts services from role tags if the agent is Serf', async () => {
    expect(JSON.parse((await status({}, '-json')).stdout)).toMatchObject({
      services: [{ name: 'web', healthy: 1, total: 2 }],
      unsupported: ['health', 'duties', 'services', 'jobs'],
    });
    expect((await status({})).stdout).toContain('Duties: unknown');
  });

  it('fails if the agent refuses a request that it supports', async () => {
    const { code, stdout, stderr } = await status({ health: new Error('Permission denied') });
    expect([code, stdout, stderr]).toEqual([1, '', 'Error querying agent: Permission denied\n']);
  });
});

describe('the problems of other members', () => {
  const old = {
    health: { status: 'ok', node: 'web1', problems: [] },
    duties: { duties: [] },
    services: { services: [] },
    jobs: { runs: [] },
  };
  const problem = {
    what: 'x',
    severity: 'critical',
    text: 'the disk is full',
    next: 'free space',
    members: ['db1'],
  };
  const replies = { ...old, 'cluster-health': { problems: [problem], silent: [], not_asked: ['serf1'] } };

  it.each([
    [['status'], 0],
    [['health', '-all'], 2],
  ])('appear in %j, which exits with %i', async (words, exit) => {
    const { code, stdout } = await runWith(replies, words);
    expect(stdout).toMatch(/- db1: the disk is full\n +on db1: free space\n *- 1 member failed: web2/);
    expect(stdout).toContain('1 member not asked');
    expect(code).toBe(exit);
  });

  it.each(['db1', `db1-${'x'.repeat(70)}`])('name %s beside each command', async (name) => {
    const next = `see 'reeve handlers log deploy'; if the event is still needed, fix the cause and run 'reeve handlers rerun deploy'`;
    const cluster = { ...replies['cluster-health'], problems: [{ ...problem, next, members: [name] }] };
    const screen = { interactive: true, size: () => ({ columns: 80, rows: 60 }) };
    const { stdout } = await runWith({ ...old, 'cluster-health': cluster }, ['status'], { screen });
    const clauses = stdout.matchAll(/^ +on db1\S* (.*)/gm).map(([, clause]) => clause);
    expect(clauses.toArray().join(' ')).toBe(next);
  });

  it.each([40, 60, 80])('keep each command whole in %i columns', async (columns) => {
    const commands = ["'reeve handlers log purge-page-cache'", "reeve job run deploy 'release 41' -- fast"];
    const next = `see ${commands[0]}; to go back, run: ${commands[1]}`;
    const cluster = { ...replies['cluster-health'], problems: [{ ...problem, next }] };
    const screen = { interactive: true, size: () => ({ columns, rows: 60 }) };
    const { stdout } = await runWith({ ...old, 'cluster-health': cluster }, ['status'], { screen });
    for (const command of commands) expect(stdout).toContain(command);
  });

  it.each([
    ['maint', { maint: 'on' }, 'in maintenance'],
    ['check', { health: 'failing' }, 'with failing checks'],
  ])("omit a host from the summary if it reports the problem '%s' itself", async (what, values, summary) => {
    const members = ['db1', 'db2'].map((name) => member(name, tags(values)));
    const cluster = { ...replies['cluster-health'], problems: [{ ...problem, what }] };
    const { stdout } = await runWith({ ...old, 'cluster-health': cluster }, ['status'], {}, members);
    expect(stdout).toContain(`1 member ${summary}: db2`);
  });

  it.each([
    ['maint', 1],
    ['check', 2],
  ])("beside the problem '%s', leave %i for a host whose deploy has failed", (what, count) => {
    const problems = [
      { ...problem, what },
      { ...problem, what: 'job', next: REPAIR_STEP },
    ];
    const releases = [{ hosts: { failed: ['db1'] }, repairs: [] }];
    expect(unrepeatedProblems({ problems, releases })).toHaveLength(count);
  });

  it.each([
    [[{ action: 'rollback' }], "for the repair, see 'Releases' above"],
    [[], REPAIR_STEP],
  ])('with the repairs %j, advise: %s', (repairs, next) => {
    const problems = [{ ...problem, what: 'job', next: REPAIR_STEP }];
    const releases = [{ hosts: { later: ['db1'] }, repairs }];
    expect(unrepeatedProblems({ problems, releases })).toMatchObject([{ next }]);
  });

  it('do not affect plain health', async () => {
    expect((await runWith(replies, ['health'])).code).toBe(0);
  });

  it('make health -all fail if the agent cannot ask for them', async () => {
    expect(await runWith(old, ['health', '-all'])).toMatchObject({
      code: 2,
      stdout: expect.stringContaining('use a reeve agent'),
    });
  });
});

describe('internal tags in reeve members', () => {
  const terminal = { screen: { interactive: true } };
  it.each<[string, string[], FakeWorld, boolean]>([
    ['are hidden on a terminal', [], terminal, false],
    ['are shown with -detailed', ['-detailed'], terminal, true],
    ['are shown in JSON', ['-json'], terminal, true],
    ['are shown under the name serf', [], { ...terminal, program: 'serf' }, true],
    ['are shown in a pipe', [], {}, true],
  ])('%s', async (_, words, world, isShown) => {
    const { stdout } = await run(['members', ...words], {
      ...world,
      client: { membersFiltered: async () => MEMBERS },
    });
    expect(stdout).toContain('role');
    expect([stdout.includes('reeve.services'), stdout.includes('duty.vip')]).toEqual([isShown, isShown]);
  });
});

describe('the releases in reeve status', () => {
  const RUN = '20261226-060102-aaaaaa';
  const replies = (value: string, fields: object = {}) => ({
    health: { problems: [] },
    duties: { duties: [] },
    services: { services: [] },
    jobs: { runs: [{ ...jobRun('deploy', 'failed', 2), id: 'earlier' }] },
    'cluster-health': {
      problems: [],
      silent: [],
      not_asked: [],
      releases: [
        {
          job: 'deploy',
          run: RUN,
          verdict: 'differs',
          hosts: { current: ['web1'], failed: ['web2'] },
          repairs: [{ action: 'rollback', release: 'current' }],
          last: { ...jobRun('deploy', 'failed', 1), failedOn: ['web2'] },
          ...fields,
        },
      ],
    },
    settings: { settings: [{ key: `jobs/deploy/${RUN}`, value }] },
  });

  it('name the hosts that differ and the rollback, and list only the last failed deploy', async () => {
    const { stdout } = await status(replies('{"order":2,"args":["v 2"],"previous":["v1"]}'));
    expect(stdout).toContain(
      "  deploy  'v 2' on 1/2 hosts (before: v1); failed on web2\n          Roll back: reeve job run deploy 'v 2'\n",
    );
    expect(stdout).toContain('Jobs: 1 failed');
    expect(stdout).not.toContain('earlier');
  });

  it.each([
    [
      'failed',
      ['web2'],
      { current: ['web1'], absent: ['web2'] },
      'the last run failed on web2; absent: web2',
    ],
    ['failed', ['web1'], { later: ['web1', 'web2'] }, 'the last run failed on web1; a later run is on web1'],
    ['cancelled', undefined, { current: ['web2'], later: ['web1'] }, 'the last run was cancelled; a later'],
  ] as const)('say that the last run has %s on %j', async (state, failedOn, hosts, text) => {
    const last = { ...jobRun('deploy', state, 1), ...(failedOn && { failedOn }) };
    const { stdout } = await status(replies('{"order":2,"args":["v2"]}', { hosts, last }));
    expect(stdout.replace(/\s+/g, ' ')).toContain(`/2 hosts; ${text}`);
  });

  it('refer to root, and print no placeholder, if the arguments are hidden', async () => {
    const { stdout } = await status(replies('(hidden)'));
    expect(stdout).toContain(`run ${RUN} on 1/2 hosts`);
    expect(stdout).toContain("Roll back: as root, 'reeve status' prints the command");
  });
});
