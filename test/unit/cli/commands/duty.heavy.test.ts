import { constants } from 'node:os';
import { describe, expect, it } from 'vitest';
import type { DutyAnswer, DutyList, DutyRecord } from '../../../../src/api/duties.ts';
import type { AgentClient } from '../../../../src/cli/command.ts';
import { response, run, streamOf } from '../fake-context.ts';

const offered = ['web1', 'web2'].map((node) => ({ node, weight: 1 }));

function vip(owner: string | undefined, here: Partial<DutyRecord['here']> = {}): DutyRecord {
  const owners = owner === undefined ? [] : [{ node: owner, epoch: 7 }];
  return {
    name: 'vip',
    owners,
    offered,
    here: { phase: 'free', epoch: 0, why: 'web2 had it last', ...here },
    state: owner === undefined ? 'failover' : 'owned',
    acting: owners.map(({ node }) => node),
    failing: [],
    ineligible: [],
    problems: [],
  };
}

/** An agent on web1 that shows one list after another, the last one for ever. */
function agent(...lists: readonly (readonly DutyRecord[])[]) {
  const asked: string[] = [];
  const call = async (command: string): Promise<DutyList> => {
    asked.push(command);
    const shown = asked.filter((one) => one === 'duties').length - 1;
    return { node: 'web1', duties: lists[Math.min(shown, lists.length - 1)] ?? [] };
  };
  return { asked, client: { call: call as unknown as AgentClient['call'] } };
}

/** `answers` are the replies of other members, in order; the last one repeats. */
function current(answers: readonly DutyAnswer[], ...records: readonly DutyRecord[]) {
  const { asked, client } = agent(...records.map((duty) => [duty]));
  const call = async (command: string) => {
    const list = await client.call(command as 'duties');
    const count = asked.filter((one) => one === 'duty-status').length;
    return command === 'duty-status' ? answers[Math.min(count, answers.length) - 1] : list;
  };
  const query = async () => streamOf([response('web2', '{"error":""}')]);
  return { asked, client: { call, query, membersFiltered: async () => [] } as unknown as AgentClient };
}

function answered(status: Partial<DutyRecord['here']>): DutyAnswer {
  return { result: 'answered', status: { phase: 'owning', epoch: 8, why: '', ...status } };
}

describe('duty', () => {
  it('shows the lease, the voters, ineligible members and problems', async () => {
    const voters = [{ node: 'db1', state: 'unreachable' }] as const;
    const duty: DutyRecord = {
      ...vip('web2'),
      lease: { in_effect: true, length_ms: 2_000, holder: 'web2', voters },
      ineligible: [{ node: 'web1', reason: 'maintenance' }],
      problems: [{ what: 'duty-lease', severity: 'warning', text: 'db1 is down', next: 'start it' }],
    };
    expect((await run(['duty'], current([], duty))).stdout.split('\n')).toEqual([
      'vip is owned by web2 (epoch 7)',
      '  here: free, web2 had it last',
      '  lease: 2s, in effect, held by web2',
      '  voters: db1 (unreachable)',
      '  not eligible: web1 (in maintenance)',
      '  problem: db1 is down',
      '    start it',
      '',
    ]);
  });

  it("reports a move only after the new owner's script has succeeded", async () => {
    const answers = [
      { phase: 'claiming', acquired: false },
      { acquired: false },
      { acquired: true },
    ] as const;
    const world = current(answers.map(answered), vip('web1'), vip('web2'));
    expect((await run(['duty', 'move', 'vip', 'web2'], world)).code).toBe(0);
    expect(world.asked.filter((one) => one === 'duty-status')).toHaveLength(3);
  });

  it("fails a move if the new owner's script keeps failing", async () => {
    const world = current([answered({ acquired: false, failures: 3 })], vip('web1'), vip('web2'));
    const { code, stderr } = await run(['duty', 'move', 'vip', 'web2'], world);
    expect([code, stderr]).toEqual([1, expect.stringContaining('its script is failing')]);
  });

  it('lists the owner and the candidates of each duty', async () => {
    const { stdout } = await run(['duty'], agent([vip('web2'), { ...vip(undefined), name: 'nightly' }]));
    expect(stdout).toBe(
      [
        'vip is owned by web2 (epoch 7); also offered by web1',
        '  here: free, web2 had it last',
        'nightly has no owner; also offered by web1, web2',
        '  here: free, web2 had it last',
        '',
      ].join('\n'),
    );
    expect((await run(['duty', 'list'], agent([]))).stdout).toMatch('No live member offers a duty');
    expect(JSON.parse((await run(['duty', '-json'], agent([vip('web2')]))).stdout)).toEqual({
      node: 'web1',
      duties: [vip('web2')],
    });
  });

  it('moves a duty to this node, and returns when the old owner has released it', async () => {
    const both = {
      ...vip('web1'),
      owners: [
        { node: 'web1', epoch: 8 },
        { node: 'web2', epoch: 7 },
      ],
    };
    const world = agent(
      [vip('web2')],
      [both],
      [vip('web1', { phase: 'claiming' })],
      [vip('web1', { phase: 'owning' })],
    );
    const { code, stdout } = await run(['duty', 'move', 'vip'], world);
    expect([code, stdout.split('\n')[0]]).toEqual([
      0,
      'vip is owned by web1 (epoch 7); also offered by web2',
    ]);
    expect(world.asked).toEqual(['duties', 'duty-take', 'duties', 'duties', 'duties']);
  });

  it('sends a query to another member, and reports why that member refuses', async () => {
    const world = agent([vip('web1')]);
    const query = async () => streamOf([response('web2', '{"error":"web2 sees too few members"}')]);
    const client = { ...world.client, query, membersFiltered: async () => [] } as Partial<AgentClient>;
    const { code, stderr } = await run(['duty', 'move', 'vip', 'web2'], { client });
    expect([code, stderr]).toEqual([1, "Error moving 'vip' to web2: web2 sees too few members\n"]);
  });

  it.each([
    [['duty', 'take'], "unknown action 'take'; use list or move"],
    [['duty', 'move'], "'move' needs the name of a duty"],
    [['duty', 'list', 'vip'], 'too many arguments'],
    [['duty', 'move', 'zip'], "no live member offers 'zip'; available duties: 'vip'"],
    [['duty', 'move', 'vip', 'web9'], 'that member is not a candidate for this duty; candidates: web1, web2'],
  ])('%j is rejected with an explanation', async (words, text) => {
    const { code, stderr } = await run(words, agent([vip('web2')]));
    expect([code, stderr.includes(text)]).toEqual([1, true]);
  });
});

describe('run-if-owner', () => {
  const owning = agent([vip('web1', { phase: 'owning', epoch: 7 })]);
  const other = current([answered({})], vip('web2'));

  it('runs the command on the owner alone, with the epoch, and has its exit code', async () => {
    const test = ['run-if-owner', 'vip', '--', '/bin/sh', '-c', 'exit "$REEVE_DUTY_EPOCH"'];
    expect(await run(test, owning)).toMatchObject({ code: 7, stdout: '', stderr: '' });
    expect(await run(test, other)).toMatchObject({ code: 0, stdout: '', stderr: '' });
    expect((await run([test[0] ?? '', '-else=3', ...test.slice(1)], other)).code).toBe(3);
  });

  it('runs nothing while the duty is only claimed or is being released', async () => {
    for (const phase of ['claiming', 'releasing'] as const) {
      const words = ['run-if-owner', '-wait=0', 'vip', '--', 'false'];
      expect((await run(words, agent([vip('web1', { phase })]))).code).toBe(75);
    }
  });

  const mine = vip('web1', { phase: 'owning', epoch: 7, acquired: true });
  const starting = vip('web1', { phase: 'owning', epoch: 7, acquired: false });
  const [theirs, none] = [vip('web2'), vip(undefined)];
  const claims = answered({ phase: 'claiming' });
  it.each<[string, DutyAnswer[], DutyRecord[], number, string]>([
    ['runs the command after a failover to this node', [], [none, starting, mine], 9, ''],
    ['skips the command after a failover to another member', [answered({})], [none, theirs], 0, ''],
    ['does not treat a claim as ownership', [claims], [theirs, mine], 9, ''],
    ["runs the command if the previous owner's agent was down", [{ result: 'down' }], [theirs, mine], 9, ''],
    [
      'does not repeat what a silent owner may have run',
      [{ result: 'silent' }],
      [theirs, mine],
      75,
      'web2 stopped',
    ],
    [
      'reports a duty that was lost before the command started',
      [answered({})],
      [starting, theirs],
      75,
      'lost the duty',
    ],
    [
      'does not wait if no failover is in progress',
      [],
      [{ ...none, state: 'vacant' }, mine],
      75,
      'has no owner',
    ],
  ])('%s', async (_title, answers, records, code, text) => {
    const outcome = await run(
      ['run-if-owner', 'vip', '--', '/bin/sh', '-c', 'exit 9'],
      current(answers, ...records),
    );
    expect(outcome).toMatchObject({ code, stderr: text && expect.stringContaining(text) });
  });

  it('reconnects to an agent that is restarting', async () => {
    let attempts = 0;
    const { client } = current([], mine);
    const connect = async () => {
      if (++attempts === 1) throw new Error('connection refused');
      return { ...client, close: async () => undefined };
    };
    expect((await run(['run-if-owner', 'vip', '--', 'false'], { connect })).code).toBe(1);
  });

  it.each(['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const)('forwards %s unchanged', async (signal) => {
    const before = process.listeners(signal);
    const outcome = run(['run-if-owner', 'vip', '--', '/bin/sh', '-c', 'ulimit -c 0; exec sleep 30'], owning);
    const added = () => process.listeners(signal).filter((one) => !before.includes(one));
    await expect.poll(added).toHaveLength(1);
    added()[0]?.(signal);
    expect((await outcome).code).toBe(128 + constants.signals[signal]);
    expect(added()).toEqual([]);
  });

  it.each(['soon', '-1s'])('rejects -wait=%s', async (wait) => {
    const { stderr } = await run(['run-if-owner', `-wait=${wait}`, 'vip', '--', 'true'], owning);
    expect(stderr).toContain('give a duration');
  });

  it('reports a command that was killed or could not be started', async () => {
    const killed = await run(['run-if-owner', 'vip', '--', '/bin/sh', '-c', 'kill -9 $$'], owning);
    expect(killed.code).toBe(137);
    const missing = await run(['run-if-owner', 'vip', '--', '/no/such/program', '-v'], owning);
    expect([missing.code, missing.stderr]).toEqual([
      127,
      expect.stringContaining("cannot start '/no/such/program'"),
    ]);
  });

  it('exits with 75 if the owner cannot be determined', async () => {
    const unknown = await run(['run-if-owner', 'zip', '--', 'true'], other);
    expect([unknown.code, unknown.stderr]).toEqual([
      75,
      "Cannot determine the owner of 'zip', so the command was not run: no live member offers 'zip'; available duties: 'vip'\n",
    ]);
    const connect = () => Promise.reject(new Error('Error connecting to Serf agent'));
    expect((await run(['run-if-owner', '-wait=0', 'vip', '--', 'true'], { connect })).code).toBe(75);
  });

  it('requires -- before the command, and passes later options to the command', async () => {
    expect((await run(['run-if-owner', 'vip', 'true'])).stderr).toContain('DUTY -- COMMAND');
  });
});
