import { closeSync, openSync } from 'node:fs';
import { PassThrough, Readable } from 'node:stream';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CodedError } from '../../../../../src/base/errors.ts';
import { sha256 } from '../../../../../src/cli/commands/job/outputs.ts';
import { until } from '../../../../support/until.ts';
import { type FakeWorld, run } from '../../fake-context.ts';
import { FakeAgent, ID, PLAN, statusOf } from './fake-agent.ts';

vi.mock('../../../../../src/features/jobs/signing/sign.ts', () => ({
  signRequest: async (request: { job: string }, { key = 'ssh-agent' }) => {
    if (request.job === 'keyless') throw new Error('no key was given');
    return `${key} ${JSON.stringify(request)}`;
  },
}));

vi.mock('../../../../../src/features/jobs/signing/renewal.ts', () => ({
  approvalCode: () => 'code',
  isSignedBySameKey: () => true,
}));

async function job(words: readonly string[], agent = new FakeAgent(), world: FakeWorld = {}) {
  return { agent, ...(await run(['job', ...words], { client: agent.client, ...world })) };
}

describe('the arguments of job run', () => {
  it('reach the job unchanged', async () => {
    const args = ['v1.10', '007', '-x', '', '-v', '-h', '--version', '"a b"', '$(id)', '--', '-json', '--'];
    const { agent, code } = await job(['run', 'deploy', ...args]);
    expect(agent.plan().request.args).toEqual(args);
    expect(code).toBe(0);
  });

  it.each([
    ['v42 --dryrun', '-dry-run deploy v42'],
    ['v42 --dyr-run', '-dry-run deploy v42'],
    ['--dry_run v42', '-dry-run deploy v42'],
    ['v42 --nodes=web1,web2', '-node=web1 -node=web2 deploy v42'],
    ['--host web1 v42', '-node=web1 deploy v42'],
    ['v42 node=web1', '-node=web1 deploy v42'],
    ['v42 --tags role=web', '-tag=role=web deploy v42'],
    ['v42 --Batch=2', '-batch=2 deploy v42'],
    ['v42 --services=api', '-service=api deploy v42'],
    ['web1 v42', '-node=web1 deploy v42'],
    ['web1 web2 v42', '-node=web1 -node=web2 deploy v42'],
  ])('%s cause a warning that suggests %s, and reach the job', async (words, meant) => {
    const { agent, stderr } = await job(['run', 'deploy', ...words.split(' ')]);
    expect(stderr).toMatch(/^Warning: .* acts on web1/);
    expect(stderr).toContain(`reeve job run ${meant}\n`);
    expect(agent.plan().request.args).toEqual(words.split(' '));
  });

  it.each([
    'deploy --mode=fast --patch --re-run --name=api --host=example.com tag=v42 nodes',
    'deploy --primary web1 v42',
    'deploy --tags=nginx v42',
    'deploy batch=2',
    'deploy -- --dryrun',
    '-- deploy web1 --dryrun',
    '-tag=role=web deploy --tags=env=prod',
  ])('cause no warning in %s', async (words) => {
    expect((await job(['run', ...words.split(' ')])).stderr).not.toContain('Warning');
  });

  it.each(['-batch=2', '--batch', '-json', '-dry-run', '-node=web1', '--help'])(
    'start nothing if the option %s follows the name of the job',
    async (option) => {
      const { agent, code, stderr } = await job(['run', 'deploy', 'v42', option]);
      expect([code, agent.calls]).toEqual([1, []]);
      expect(stderr).toContain('put it before the name');
    },
  );

  it('may look like options if -- precedes the name of the job', async () => {
    const { agent } = await job(['run', '--', 'deploy', '-batch=2']);
    expect(agent.plan()).toMatchObject({ request: { args: ['-batch=2'] }, rollout: { batch: 0 } });
  });

  it.each([
    '-batch=',
    '-batch=0',
    '-batch=0%',
    '-batch=101%',
    '-batch=two',
    '-max-failures=-1',
    '-min-healthy=50%',
    '-drain-timeout=5',
    '-expires=0s',
    '-node=',
    '-tag=',
    '-service=',
    '-format=xml',
  ])('start nothing with %s', async (flag) => {
    const { agent, code } = await job(['run', flag, 'deploy']);
    expect([code, agent.calls]).toEqual([1, []]);
  });
});

describe('the plan of job run', () => {
  it.each([
    ['', { batch: 0 }],
    ['-batch=2', { batch: 2, maxFailures: 0 }],
    ['-batch=25%', { batch: 2, maxFailures: 0 }],
    ['-batch=1% -max-failures=30%', { batch: 1, maxFailures: 3 }],
    ['-min-healthy=0 -drain-timeout=5s', { batch: 0, minHealthy: 0, drainTimeoutMs: 5_000 }],
  ])("has the rollout of '%s' for ten targets", async (flags, rollout) => {
    const agent = new FakeAgent();
    agent.candidates = Array.from({ length: 5 }, () => agent.candidates).flat();
    await job(['run', ...flags.split(' ').filter(Boolean), 'deploy'], agent);
    expect(agent.plan().rollout).toEqual({ drainTimeoutMs: 120_000, ...rollout });
  });

  it('is signed only if a target requires a signature or -key is given', async () => {
    expect((await job(['run', 'deploy'])).agent.plan().signature).toBeUndefined();
    expect((await job(['run', '-key=k', 'deploy'])).agent.plan().signature).toMatch(/^k /);
    const agent = new FakeAgent();
    agent.candidates.push({ node: 'db', drain: false, reboot: false, signed: true });
    await job(['run', '-expires=10m', 'deploy'], agent);
    expect(agent.plan().signature).toBe(`ssh-agent ${JSON.stringify(agent.plan().request)}`);
    expect(agent.plan().request.expires).toBe('2026-12-26T06:11:02.000Z');
  });

  it('names the targets that require a signature if the request cannot be signed', async () => {
    const agent = new FakeAgent();
    agent.candidates.push({ node: 'db', drain: false, reboot: false, signed: true });
    const { code, stderr } = await job(['run', 'keyless'], agent);
    expect(code).toBe(1);
    expect(stderr).toMatch(/^Nothing was started\. The job requires a signature on db, .*\nno key was given/);
  });

  it('is shown but not started by -dry-run', async () => {
    const agent = new FakeAgent();
    const obstacle = { state: 'unreachable', reason: 'the member has failed' } as const;
    agent.candidates.unshift({ node: 'db', drain: true, reboot: false, signed: true, obstacle });
    const { code, stdout } = await job(['run', '-dry-run', '-batch=2', 'deploy', 'v 42'], agent);
    expect(stdout).toContain("Dry run: deploy 'v 42' on 3 targets, one canary and then 2 at a time");
    expect(stdout).toContain('db    unreachable: the member has failed\nweb1  run (canary)\nweb2  run\n');
    expect([code, agent.calls.map(({ name }) => name)]).toEqual([0, ['job-targets', 'on-members']]);
  });

  it.each([
    [true, false, 'drain, run, wait for passing checks, return to service'],
    [false, true, 'run, reboot, wait for passing checks'],
    [true, true, 'drain, run, reboot, wait for passing checks, return to service'],
  ])('lists the steps of a target with drain=%s and reboot=%s in -dry-run', async (drain, reboot, steps) => {
    const agent = new FakeAgent();
    agent.candidates.push({ node: 'db', drain, reboot, signed: false });
    const { stdout } = await job(['run', '-dry-run', 'deploy'], agent);
    expect(stdout).toContain(`\ndb    ${steps}\n`);
  });
});

describe('the standard input of job run', () => {
  const inputOf = ({ agent }: { agent: FakeAgent }) => agent.requests('job-start')[0]?.['input'];
  const withInput = (stdin: NonNullable<FakeWorld['stdin']>, ...flags: string[]) =>
    job(['run', ...flags, 'deploy'], new FakeAgent(), { stdin });

  it('may have 1 MiB, and no byte more', async () => {
    const bytes = Buffer.alloc(1 << 20, 0xff);
    const full = await withInput(Readable.from([bytes]));
    expect(inputOf(full) === bytes.toString('base64')).toBe(true);
    expect(full.agent.plan().request.inputDigest).toBe(sha256(bytes));
    const tooLong = await withInput(Readable.from([bytes, Buffer.of(1)]));
    expect([tooLong.code, inputOf(tooLong)]).toEqual([1, undefined]);
    expect(tooLong.stderr).toContain('exceeds the limit of 1 MiB');
  });

  it('is refused and read to its end if the calling shell shares it, unless it is empty', async () => {
    const shared = (stdin: Readable) =>
      job(['run', 'deploy'], new FakeAgent(), { stdin, shellClaim: 'shared' });
    const lines = Readable.from([Buffer.alloc(2 << 20, 'a\n'), Buffer.from('b\n')]);
    const refused = await shared(lines);
    expect([refused.code, lines.readableEnded]).toEqual([1, true]);
    expect(refused.stderr).toMatch(/Nothing was started.*-stdin=false.*-stdin\./s);
    expect((await shared(Readable.from([]))).code).toBe(0);
    const idle = new PassThrough();
    expect([(await shared(idle)).code, idle.destroyed]).toEqual([0, true]);
  });

  it('is empty for an idle pipe, for a terminal and with -stdin=false', async () => {
    const typed = () => Readable.from([Buffer.from('x')]);
    expect(inputOf(await withInput(new PassThrough()))).toBe('');
    expect(inputOf(await withInput(Object.assign(typed(), { isTTY: true })))).toBe('');
    expect(inputOf(await withInput(typed(), '-stdin=false'))).toBe('');
    expect(inputOf(await withInput(Object.assign(typed(), { isTTY: true }), '-stdin'))).toBe(btoa('x'));
  });

  it('is reported in the plan if it is an idle pipe', async () => {
    const notice = /^Standard input: none, because it is an idle pipe\. Use -stdin /m;
    expect((await withInput(new PassThrough())).stderr).toMatch(notice);
    expect((await withInput(new PassThrough(), '-dry-run', '-json')).stderr).toMatch(notice);
    const { stdout, stderr } = await withInput(new PassThrough(), '-dry-run');
    expect([stdout, stderr]).toEqual([expect.stringMatching(notice), '']);
  });

  it('is not mentioned for a closed pipe, a terminal, a slow /dev/null, or with -stdin=false', async () => {
    const fd = openSync('/dev/null', 'r');
    onTestFinished(() => closeSync(fd));
    const results = [
      await withInput(Readable.from([])),
      await withInput(Object.assign(new PassThrough(), { isTTY: true })),
      await withInput(Object.assign(new PassThrough(), { fd })),
      await withInput(new PassThrough(), '-stdin=false'),
    ];
    expect(results.map(({ stderr }) => stderr)).toEqual(['', '', '', '']);
  });

  it('causes a warning if it arrives after the run has started', async () => {
    const [agent, stdin] = [new FakeAgent(), new PassThrough()];
    const late = async (): Promise<never> => {
      stdin.write('x');
      await until(() => stdin.readableDidRead);
      return statusOf('succeeded', []) as never;
    };
    agent.replies = [late];
    expect((await job(['run', 'deploy'], agent, { stdin })).stderr).toContain(
      'the job does not receive the input',
    );
  });
});

describe('the members that a run omits', () => {
  const NAMED = 'Omitted 2 stopped or absent members: web3, web4\n';
  function omitting(state: 'succeeded' | 'failed', total = 2): FakeAgent {
    const agent = new FakeAgent();
    const nodes = ['web3', 'web4'];
    agent.absent = nodes.map((node) => ({ node, stopped: true }));
    agent.replies = [{ ...statusOf(state, []), omitted: { nodes, total } }];
    return agent;
  }

  it('are not called stopped if they have failed', async () => {
    const agent = omitting('succeeded');
    agent.absent = [{ node: 'web3', stopped: false }];
    expect((await job(['run', 'deploy'], agent)).stderr).toContain('web3 is down');
  });

  it('are passed to the agent, and do not change the exit code', async () => {
    const { agent, code } = await job(['run', 'deploy'], omitting('succeeded'));
    expect([code, agent.requests('job-start')[0]?.['omitted']]).toEqual([0, ['web3', 'web4']]);
  });

  it.each([
    ['failed', ['run', 'deploy']],
    ['succeeded', ['status', ID]],
    ['succeeded', ['status', '-follow', ID]],
  ] as const)('are named if the run has %s, by %j', async (state, words) => {
    const { stdout } = await job(words, omitting(state));
    expect(stdout).toContain(NAMED);
  });

  it('are in the JSON, and are counted beyond the stored names', async () => {
    const { stdout, stderr } = await job(['run', '-json', 'deploy'], omitting('succeeded', 5));
    expect(JSON.parse(stdout).omitted).toEqual({ nodes: ['web3', 'web4'], total: 5 });
    expect(stderr).toContain('web3, web4 and 3 others\n');
  });
});

describe('following a run', () => {
  const running = statusOf('running', [
    { node: 'web1', state: 'draining', reason: 'waiting for lb' },
    { node: 'web2', state: 'waiting' },
  ]);

  it('logs each change, the output, the results and the next commands', async () => {
    const agent = new FakeAgent();
    const failed = agent.ended('web1', 'no such release', { state: 'failed', exitCode: 3, drained: true });
    const ended = statusOf('failed', [failed, { node: 'web2', state: 'not-started', reason: 'web1 failed' }]);
    agent.replies = [running, running, ended];
    const { code, stdout } = await job(['run', '-rpc-addr=lb:1', '-batch=1', 'deploy', 'v42'], agent);
    expect(stdout.replace(/^\d\d:\d\d:\d\d/gm, 'TIME').split('\n')).toEqual([
      `Run ${ID}: deploy v42 on 2 targets, one at a time`,
      'TIME  web1  draining',
      'TIME  web1  failed: exit code 3; still in maintenance',
      '',
      '--- web1 ---',
      'no such release',
      '',
      `Run ${ID} failed: 1 failed, 1 not started`,
      '  failed       web1: exit code 3; still in maintenance',
      '  not started  web2: web1 failed',
      '',
      `Show the output: reeve job logs ${ID} web1 -rpc-addr=lb:1`,
      'Other options:',
      `  Retry the failed targets: reeve job resume -retry-failed ${ID} -rpc-addr=lb:1`,
      `  Skip the failed targets:  reeve job resume -max-failures=1 ${ID} -rpc-addr=lb:1`,
      '  Roll back:                reeve job run -rpc-addr=lb:1 -node=web1 deploy PREVIOUS_ARGUMENTS',
      '  End the maintenance:      reeve maint off   # run this on web1',
      '',
    ]);
    expect(code).toBe(1);
  });

  it('suggests commands that sign with the same key, and mentions the hosts that a rollback omits', async () => {
    const agent = new FakeAgent();
    const failed = agent.ended('web2', '', { state: 'failed', exitCode: 3, drained: true });
    agent.replies = [statusOf('failed', [agent.ended('web1', ''), failed])];
    const { stdout } = await job(['run', '-key=ops', 'deploy', 'v42'], agent);
    expect(stdout).toContain(`reeve job resume -retry-failed ${ID} -key=ops\n`);
    expect(stdout).toContain(
      'reeve job run -key=ops -node=web2 deploy PREVIOUS_ARGUMENTS   # omits 1 host on which the job succeeded\n',
    );
  });

  it('suggests a resume and force-leave if a target was absent', async () => {
    const agent = new FakeAgent();
    agent.replies = [statusOf('failed', [agent.ended('web1', ''), { node: 'web2', state: 'unreachable' }])];
    const { code, stdout } = await job(['run', 'deploy'], agent);
    expect([code, stdout]).toEqual([1, expect.stringMatching(/job resume .*\n.*reeve force-leave web2\n/)]);
  });

  it('suggests -overwrite if a failed target has refused the retry because of a later run', async () => {
    const agent = new FakeAgent();
    agent.replies = [statusOf('failed', [{ node: 'web1', state: 'failed', cause: 'later-run' }])];
    const { stdout } = await job(['run', 'deploy', 'v42'], agent);
    expect(stdout).toContain(`Overwrite the later run:  reeve job resume -overwrite -retry-failed ${ID}\n`);
  });

  it('redraws the active targets in place on a terminal', async () => {
    const agent = new FakeAgent();
    agent.replies = [running, statusOf('succeeded', [agent.ended('web1', '')])];
    const { stdout } = await job(['run', 'deploy'], agent, { screen: { interactive: true } });
    const [footer = '', after = ''] = stdout.split('\r\u001b[2A\u001b[J');
    expect(footer).toMatch(
      /web1 {2}draining: waiting for lb\n.*1 draining, 1 waiting \(Ctrl-C detaches\)\n$/,
    );
    expect(after).toMatch(/web1 {2}succeeded\n\nRun \S+ succeeded: 1 succeeded\n$/);
  });

  it('continues after the agent has restarted', async () => {
    const agent = new FakeAgent();
    agent.replies = [running, new CodedError('ERR_RPC_CLOSED', 'client closed'), statusOf('succeeded', [])];
    const { code, stdout } = await job(['run', 'deploy'], agent);
    expect(stdout).toMatch(/connection to the agent was lost.*\n.*reachable again/);
    expect([code, agent.requests('job-start').length]).toEqual([0, 1]);
  });

  it('continues after a coordinator on another member has restarted', async () => {
    const agent = new FakeAgent();
    const resumed = statusOf('running', [agent.ended('web1', ''), { node: 'web2', state: 'running' }]);
    agent.replies = [resumed, statusOf('interrupted', []), statusOf('succeeded', [])];
    const { code, stdout } = await job(['status', '-follow', ID], agent);
    expect(stdout).toMatch(
      /Earlier result of web1: succeeded\n.*web2 {2}running\n.*The coordinator lb does not answer/,
    );
    expect(code).toBe(0);
  });

  it('detaches on Ctrl-C without cancelling the run, and still prints valid JSON', async () => {
    const [agent, interrupt] = [new FakeAgent(), new AbortController()];
    const pressCtrlC = async (): Promise<never> => {
      interrupt.abort();
      throw new CodedError('ERR_RPC_CLOSED', 'client closed');
    };
    agent.replies = [running, pressCtrlC];
    const { code, stdout, stderr } = await job(['run', '-json', 'deploy'], agent, {
      interrupted: interrupt.signal,
    });
    expect(stderr).toContain(
      `Follow the run: reeve job status -follow ${ID}\nCancel the run: reeve job cancel ${ID}`,
    );
    expect([code, JSON.parse(stdout).state, agent.requests('job-cancel')]).toEqual([2, 'running', []]);
  });

  it('prints only the ID on stdout with -detach', async () => {
    const agent = new FakeAgent();
    agent.replies = [running];
    expect(await job(['run', '-detach', 'deploy'], agent)).toMatchObject({ code: 0, stdout: `${ID}\n` });
  });

  it('names the run if the connection breaks before the agent has confirmed the start', async () => {
    const agent = new FakeAgent();
    agent.replies = [new CodedError('ERR_RPC_CLOSED', 'client closed')];
    const { code, stderr } = await job(['run', 'deploy'], agent);
    expect(stderr).toContain(`may have accepted the run. To check, run: reeve job status ${ID}`);
    expect([code, agent.requests('job-start').length]).toEqual([1, 1]);
  });
});

describe('job resume', () => {
  async function resumed(plan: typeof PLAN, ...flags: string[]) {
    const agent = new FakeAgent();
    agent.replies = [statusOf('failed', [], plan), statusOf('succeeded', [])];
    await job(['resume', ID, ...flags], agent);
    return agent.plan('job-resume');
  }
  const signedUntil = (expires: string) => ({
    ...PLAN,
    request: { ...PLAN.request, expires },
    signature: 'old',
  });

  it('keeps the plan, except for the options that are given', async () => {
    expect(await resumed(PLAN)).toEqual(PLAN);
    expect(await resumed(PLAN, '-retry-failed', '-max-failures=2', '-batch=3')).toEqual({
      ...PLAN,
      request: { ...PLAN.request, round: 2 },
      rollout: { ...PLAN.rollout, batch: 3, maxFailures: 2 },
    });
  });

  it('signs again only if the signature has expired or the request changes', async () => {
    const valid = signedUntil('2999-01-01T00:00:00.000Z');
    expect(await resumed(valid)).toEqual(valid);
    for (const { request, signature } of [
      await resumed(valid, '-retry-failed'),
      await resumed(signedUntil('2001-01-01T00:00:00.000Z')),
    ]) {
      expect(signature).toBe(`ssh-agent ${JSON.stringify(request)}`);
      expect(Date.parse(request.expires)).toBeGreaterThan(Date.parse('2002-01-01'));
    }
  });
});

it.each([['run', 'deploy'], ['list'], ['status', ID], ['logs', ID], ['resume', ID], ['cancel', ID]])(
  'job %s explains that Serf cannot run jobs',
  async (...words) => {
    const call = () => Promise.reject(new CodedError('ERR_RPC_REMOTE', 'Unsupported command'));
    const { code, stderr } = await run(['job', ...words], { client: { call } });
    expect(stderr).toContain('this agent is Serf, which cannot run jobs');
    expect(code).toBe(1);
  },
);

describe('a target that cannot run the job', () => {
  function agentWith(drain: boolean): FakeAgent {
    const agent = new FakeAgent();
    const flags = { drain, reboot: false, signed: false };
    agent.candidates = [
      { node: 'web1', ...flags },
      { node: 'web2', ...flags, problem: "'/x.sh' is not executable" },
    ];
    return agent;
  }
  const WARNING = "web2 cannot run the job: '/x.sh' is not executable";

  it('keeps a rolling run from starting', async () => {
    const { code, stderr, agent } = await job(['run', 'deploy'], agentWith(true));
    expect([code, agent.requests('job-start')]).toEqual([1, []]);
    expect(stderr).toContain(WARNING);
    expect(stderr).toContain('-max-failures=1');
  });

  it.each([
    [true, ['-max-failures=1']],
    [false, []],
  ])('is only named if the run may fail there (drain: %s, %j)', async (drain, flags) => {
    const { stderr, agent } = await job(['run', ...flags, 'deploy'], agentWith(drain));
    expect(stderr).toContain(WARNING);
    expect(agent.requests('job-start')).toHaveLength(1);
  });

  it('fails a dry run, whose signature is valid for no target', async () => {
    const { code, stdout, agent } = await job(['run', '-dry-run', '-key=k', 'deploy'], agentWith(false));
    expect([code, stdout]).toEqual([1, expect.stringMatching(/web2 +cannot run the job/)]);
    expect(JSON.parse(agent.requests('job-targets')[0]['probe']).signature).toMatch(/^k .*"targets":\[\]/);
  });
});
