import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isResult, type JobPlan, type JobRequest, type TargetRecord } from '../../../src/api/jobs.ts';
import { JOB_MESSAGES, type JobTopic } from '../../../src/features/jobs/core/messages.ts';
import { signRequest } from '../../../src/features/jobs/signing/sign.ts';
import { NodeHandle } from '../../../src/runtime/node-handle.ts';
import { systemPlatform } from '../../../src/runtime/platform.ts';
import { type MessageOf, Topics } from '../../../src/system/platform/topics.ts';
import { type Daemon, LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfFile, folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';
import { createSshKey, SSH_ENV, type SshKey, startSshAgent } from '../../support/ssh.ts';
import { until } from '../../support/until.ts';

/** An operator signs with the real OpenSSH programs, and a member that has no operator's key sends its own requests. */

const NET = '127.133.44';
const folder = folderOfFile();
const path = (name: string): string => join(folder, name);
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

describe('signed jobs', needs({ program: 'ssh-keygen' }), () => {
  let ops: Daemon;
  let web: Daemon;
  let stolen: NodeHandle;
  let alice: SshKey;
  let bob: SshKey;
  let unlisted: SshKey;
  let serial = 0;

  async function startWeb(): Promise<void> {
    const args = [LAN, `-config-file=${path('web.json')}`, `-state-dir=${path('web')}`, `-join=${ops.ip}`];
    web = await startReeve({ name: 'web', ip: `${NET}.2`, args });
    await waitForMember(ops, 'web', 'alive');
  }

  beforeAll(async () => {
    [alice, bob, unlisted] = [
      createSshKey(folder, 'a'),
      createSshKey(folder, 'b'),
      createSshKey(folder, 'c'),
    ];
    writeFileSync(path('signers'), `alice ${alice.publicKey}\nbob ${bob.publicKey}\n`, { mode: 0o644 });
    // The job logs its run, and exits with its first argument.
    const job = { run: `echo "$REEVE_JOB_ID" >>${path('runs')}; exit "$1"`, signers: path('signers') };
    writeFileSync(path('web.json'), JSON.stringify({ jobs: { deploy: job, wipe: job } }), { mode: 0o644 });
    ops = await startReeve({ name: 'ops', ip: `${NET}.1`, args: [LAN, `-state-dir=${path('ops')}`] });
    await startWeb();
    stolen = await NodeHandle.start(systemPlatform(), {
      nodeName: 'stolen',
      bind: { ip: `${NET}.3` },
      profile: 'lan',
    });
    await stolen.join([ops.ip, web.ip]);
    await waitForMember(web, 'stolen', 'alive');
  });

  afterAll(() => Promise.all([stolen?.shutdown(), stopAll()]));

  const timesRun = (id: string): number =>
    existsSync(path('runs')) ? readFileSync(path('runs'), 'utf8').split(id).length - 1 : 0;

  async function job(words: readonly string[], env: Record<string, string> = {}) {
    const [command = '', ...rest] = words;
    const { code, stdout, stderr } = await ops.cli(['job', command, '-json', ...rest], {
      env: { SSH_AUTH_SOCK: '', ...env },
    });
    const { id = '', targets = [] }: { id?: string; targets?: TargetRecord[] } = JSON.parse(stdout || '{}');
    return { code, id, target: targets[0], stderr };
  }

  async function signedPlan(changes: Partial<JobRequest> = {}): Promise<JobPlan> {
    serial += 1;
    const request: JobRequest = {
      id: `20260101-000000-${String(serial).padStart(6, '0')}`,
      job: 'deploy',
      args: ['0'],
      inputDigest: sha256(''),
      targets: ['web'],
      round: 1,
      expires: new Date(Date.now() + 3_600_000).toISOString(),
      ...changes,
    };
    const signature = await signRequest(request, { key: alice.path, env: SSH_ENV });
    return { request, signature, rollout: { batch: 0, drainTimeoutMs: 1_000 }, by: 'alice' };
  }

  /** Each call claims to be a newer coordinator, so that the target cannot dismiss the message as a duplicate. */
  function messageOf(plan: JobPlan) {
    serial += 1;
    return {
      run: { plan, startedAt: new Date().toISOString(), witnesses: [] },
      term: { epoch: serial, coordinator: 'stolen' },
    };
  }

  const ask = <T extends JobTopic>(topic: T, message: MessageOf<(typeof JOB_MESSAGES)[T]['request']>) =>
    new Topics(stolen.direct).requests(JOB_MESSAGES).ask('web', topic, message, { timeoutMs: 10_000 });

  /** Sends a request directly to the target, and returns the target's result. */
  async function send(plan: JobPlan, input = ''): Promise<TargetRecord> {
    const message = { ...messageOf(plan), input: btoa(input) };
    // After a restart of the target, the first attempts may fail until the sender has noticed the new process.
    const { record } = await until('a reply', () => ask('job-start', message));
    if (record !== undefined && isResult(record.state)) return record;
    return until('a result', async () => {
      const { state } = await ask('job-read', { id: plan.request.id, want: [] });
      return state.record !== undefined && isResult(state.record.state) ? state.record : undefined;
    });
  }

  const refused = (text: string) => ({ state: 'refused', reason: expect.stringContaining(text) });

  it('runs a request that ssh-agent has signed, and names the signer in the history', async () => {
    const { SSH_AUTH_SOCK } = await startSshAgent(folderOfTest(), [unlisted, alice]);
    const { code, id, target } = await job(['run', 'deploy', '0'], { SSH_AUTH_SOCK });
    expect({ code, target }).toMatchObject({ code: 0, target: { state: 'succeeded', signer: 'alice' } });
    expect(timesRun(id)).toBe(1);
    expect((await web.cli(['history'])).stdout).toMatch(new RegExp(`${id} succeeded .*signed by alice`));
  });

  it('refuses a wrong key, and a request without a signature', async () => {
    const { code, id, target } = await job(['run', `-key=${unlisted.path}`, 'deploy', '0']);
    expect({ code, target }).toMatchObject({ code: 1, target: refused('is not listed') });
    expect(await job(['run', 'deploy', '0'])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('-key'),
    });
    const { signature: _signature, ...unsigned } = await signedPlan();
    expect(await send(unsigned)).toMatchObject(refused('requires a signature'));
    expect([id, unsigned.request.id].map(timesRun)).toEqual([0, 0]);
  });

  it('refuses a request in which any field or the input was altered, and still accepts the original', async () => {
    const plan = await signedPlan();
    const changes: Required<JobRequest> = {
      id: '20260101-000000-forged',
      job: 'wipe',
      args: ['1'],
      inputDigest: sha256('forged'),
      targets: ['web', 'ops'],
      round: 2,
      expires: new Date(Date.now() + 7_200_000).toISOString(),
    };
    for (const [field, value] of Object.entries(changes)) {
      const altered = { ...plan, request: { ...plan.request, [field]: value } };
      expect(await send(altered, field === 'inputDigest' ? 'forged' : ''), field).toMatchObject(
        refused('altered'),
      );
    }
    expect(await send(plan, 'forged')).toMatchObject(refused('does not match the digest'));
    expect([plan.request.id, changes.id].map(timesRun)).toEqual([0, 0]);
    expect(await send(plan)).toMatchObject({ state: 'succeeded', signer: 'alice' });
  });

  it('refuses a request for another host, and an expired request', async () => {
    const other = await signedPlan({ targets: ['db'] });
    expect(await send(other)).toMatchObject(refused('not one of the targets'));
    const expired = await signedPlan({ expires: new Date(Date.now() - 60_000).toISOString() });
    expect(await send(expired)).toMatchObject(refused('expired'));
    expect([other.request.id, expired.request.id].map(timesRun)).toEqual([0, 0]);
  });

  it("signs a stored request with another operator's key only after approval", async () => {
    const { id } = await job(['run', `-key=${alice.path}`, 'deploy', '7']);
    const retry = (key: SshKey, ...flags: string[]) =>
      job(['resume', '-retry-failed', `-key=${key.path}`, ...flags, id]);
    const again = await retry(alice);
    expect(again.target, again.stderr).toMatchObject({ exitCode: 7, round: 2, signer: 'alice' });
    const { stderr } = await retry(bob);
    expect(stderr).toContain('Arguments: ["7"]');
    expect(timesRun(id)).toBe(2);
    expect((await retry(bob, /-approve=\w+/.exec(stderr)?.[0] ?? '')).target).toMatchObject({
      round: 3,
      signer: 'bob',
    });
  });

  it('does not sign a run that a member has forged when the operator resumes the run', async () => {
    const genuine = await signedPlan();
    const { id } = genuine.request;
    const forged = { ...genuine, request: { ...genuine.request, job: 'wipe' } };
    await ask('job-store', { id, ...messageOf(forged) });
    const { code, stderr } = await job(['resume', `-key=${alice.path}`, id]);
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining('Job: "wipe"') });
    expect(timesRun(id)).toBe(0);
  });

  it('does not run a replayed request again, even after a crash or with a raised round', async () => {
    const [succeeding, failing] = [await signedPlan(), await signedPlan({ args: ['3'] })];
    const raised = (plan: JobPlan): JobPlan => ({ ...plan, request: { ...plan.request, round: 2 } });
    async function sendAll(): Promise<void> {
      for (const plan of [succeeding, succeeding, raised(succeeding)])
        expect(await send(plan)).toMatchObject({ state: 'succeeded', round: 1 });
      for (const plan of [failing, failing])
        expect(await send(plan)).toMatchObject({ exitCode: 3, round: 1 });
      expect(await send(raised(failing))).toMatchObject(refused('altered'));
      expect([succeeding.request.id, failing.request.id].map(timesRun)).toEqual([1, 1]);
    }
    await sendAll();
    web.kill('SIGKILL');
    await web.gone;
    await startWeb();
    await waitForMember(web, 'stolen', 'alive');
    await sendAll();
  });
});
