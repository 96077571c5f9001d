import { describe, expect, it } from 'vitest';
import { MAX_ACTIVE_RUNS } from '../../../../../../src/features/jobs/core/target/admission.ts';
import { SAVE_RETRY_MS } from '../../../../../../src/features/jobs/core/target/attempt-writer.ts';
import {
  MAX_RESTART_DELAY_MS,
  MAX_STOP_DISK_WAIT_MS,
} from '../../../../../../src/features/jobs/core/target/job-target.ts';
import type { JobRules } from '../../../../../../src/features/jobs/core/target/run-records.ts';
import {
  MAX_EVICTED_RUNS,
  MAX_PENDING_REQUESTS,
  MAX_STORED_RUNS,
} from '../../../../../../src/features/jobs/core/target/run-table.ts';
import { MAX_FUTURE_IDS } from '../../../../../../src/features/jobs/core/target/start.ts';
import { Host, ID, type Start, startMessage, term } from './host.ts';

const SECOND_ID = '20261226-060001-bbbbbb';
const idOf = (n: number, day = '20261226'): string => `${day}-060002-${String(n).padStart(6, '0')}`;
const refused = (reason: RegExp) => ({ state: 'refused', reason: expect.stringMatching(reason) });

function hostWith(start?: Start): Host {
  const host = new Host();
  host.start(start);
  return host;
}

/** Returns a host on which the script of a drain job is running. */
function deploying(): Host {
  const host = hostWith({ job: 'deploy' });
  host.endWait();
  return host;
}

function runMany(host: Host, count: number): void {
  for (let n = 0; n < count; n += 1) {
    host.start({ id: idOf(n) });
    host.endScript({}, idOf(n));
  }
}

describe('starting a job', () => {
  it('starts the script only after the run is on disk, and reports the result with its output', () => {
    const host = new Host();
    const answers = host.send('job-start', startMessage({ args: ['v42'], input: 'data' }));
    expect([answers, host.started]).toEqual([[], []]);
    host.flush();
    expect(host.started).toMatchObject([{ request: { args: ['v42'] }, input: 'data' }]);
    expect(host.ask('job-output', { id: ID }).output).toBe(btoa('so far'));
    host.endScript();
    expect(host.reports).toMatchObject([
      { record: { state: 'succeeded', exitCode: 0, round: 1 }, output: btoa('done\n') },
    ]);
  });

  it('keeps large output in a file, which survives a restart', () => {
    const host = hostWith();
    host.endScript({ output: Buffer.alloc(5_000, 'x'), cutBytes: 7 });
    host.crash();
    expect(host.state().output).toBeUndefined();
    expect(host.ask('job-output', { id: ID })).toEqual({ output: btoa('x'.repeat(5_000)), cutBytes: 7 });
  });

  it('runs the job once despite concurrent copies, a restart, a resume and a later round', () => {
    const host = new Host();
    host.send('job-start', startMessage());
    host.start();
    host.endScript();
    host.crash();
    host.start({ epoch: 2 });
    expect(host.start({ epoch: 3, round: 2 }).record?.state).toBe('succeeded');
    expect(host.started).toHaveLength(1);
  });

  it('repeats a failed job only in a later round', () => {
    const host = hostWith();
    host.endScript({ exitCode: 3 });
    expect(host.start({ epoch: 2 }).record).toMatchObject({ state: 'failed', exitCode: 3 });
    expect(host.start({ epoch: 3, round: 2 }).record).toMatchObject({ state: 'running', round: 2 });
    expect(host.started).toHaveLength(2);
  });

  it.each<[string, Start, RegExp]>([
    ['an undeclared job', { job: 'missing' }, /does not declare/],
    ['a request for other targets', { targets: ['web2'] }, /not one of the targets/],
    ['input that does not match its digest', { input: 'a', inputDigest: '00' }, /does not match/],
    ['input above the limit', { input: 'a'.repeat(2 ** 20 + 1) }, /input is larger/],
    ['an argument with a NUL byte', { args: ['a\0'] }, /NUL/],
    ['too many arguments', { args: Array(257).fill('a') }, /more than 256/],
    ['a missing signature', { job: 'signed' }, /bad signature/],
  ])('refuses %s', (_what, start, reason) => {
    const host = new Host();
    expect(host.start(start).record).toMatchObject(refused(reason));
    expect(host.started).toEqual([]);
  });

  it('keeps reporting a failure if the next round is aborted before the job starts', () => {
    const host = hostWith({ job: 'deploy' });
    host.endWait();
    host.endScript({ exitCode: 3, output: Buffer.from('broken') });
    host.start({ job: 'deploy', epoch: 2, round: 2 });
    host.ask('job-abort', { id: ID, term: term(2), kill: false });
    host.crash();
    expect(host.state().record).toMatchObject({ state: 'failed', round: 1, exitCode: 3, drained: true });
    expect(host.ask('job-output', { id: ID }).output).toBe(btoa('broken'));
    expect(host.start({ job: 'deploy', epoch: 3, round: 2 }).record?.state).toBe('draining');
  });

  it('rejects a run ID that is a path', () => {
    expect(() => new Host().start({ id: '../x' })).toThrow('run ID is invalid');
  });

  it.each<Start>([{ job: 'other' }, { args: ['x'] }, { input: 'x' }])(
    'refuses to reuse a run ID with %o',
    (change) => {
      const host = hostWith();
      host.endScript({ exitCode: 1 });
      expect(host.start({ ...change, epoch: 2, round: 2 }).record).toMatchObject(refused(/already in use/));
      expect(host.state().record?.state).toBe('failed');
    },
  );

  it('ignores a superseded coordinator, and answers with the later term', () => {
    const host = new Host();
    host.ask('job-store', { id: ID, term: term(2) });
    host.crash();
    expect(host.start()).toEqual({ term: term(2), revision: 0 });
  });

  it('keeps a refusal for a delayed copy of the request, and tries again for a resume', () => {
    const host = hostWith();
    expect(host.start({ id: SECOND_ID }).record).toMatchObject(refused(/'plain' is still running/));
    host.endScript();
    expect(host.start({ id: SECOND_ID }).record?.state).toBe('refused');
    expect(host.start({ id: SECOND_ID, epoch: 2 }).record?.state).toBe('running');
  });

  it.each([
    ['plain', 'plain', 'refused'],
    ['deploy', 'migrate', 'refused'],
    ['deploy', 'reboot', 'refused'],
    ['deploy', 'plain', 'running'],
  ])('while %s is being accepted, answers a request for %s with %s', (first, second, state) => {
    const host = new Host();
    host.send('job-start', startMessage({ job: first }));
    expect(host.start({ id: SECOND_ID, job: second }).record?.state).toBe(state);
  });

  it('limits the active runs and the pending requests', () => {
    const host = new Host();
    const states = Array.from({ length: MAX_ACTIVE_RUNS + 1 }, (_, n) => {
      host.jobs.set(`job${n}`, host.jobs.get('plain') as JobRules);
      return host.start({ id: idOf(n), job: `job${n}` }).record?.state;
    });
    expect(states.slice(-2)).toEqual(['running', 'refused']);
    for (let n = 0; n < MAX_PENDING_REQUESTS; n += 1) host.send('job-start', startMessage());
    expect(() => host.start()).toThrow('too many job requests');
  });
});

describe('signed jobs', () => {
  it('records the signer, and needs a new signature for another round', () => {
    const host = hostWith({ job: 'signed', signature: 'round 1' });
    host.endScript({ exitCode: 1 });
    expect(host.start({ job: 'signed', signature: 'round 1', epoch: 2, round: 2 }).record?.state).toBe(
      'refused',
    );
    expect(host.state()).toMatchObject({ term: term(1), record: { state: 'failed', signer: 'ann' } });
  });

  it('refuses a job with catch_up if the coordinator would not save the run', () => {
    const host = new Host();
    host.jobs.set('deploy', { ...(host.jobs.get('deploy') as JobRules), catchUp: true });
    host.start({ job: 'deploy' });
    expect(host.state().record).toMatchObject({
      state: 'refused',
      reason: expect.stringMatching(/'catch_up'.*on a host that declares the job/),
    });
  });

  it('does not let job-store change the arguments, the input or the signature of an accepted run', () => {
    const host = new Host();
    host.jobs.set('signed', { ...(host.jobs.get('deploy') as JobRules), signed: true });
    const start = { job: 'signed', args: ['v1'], input: 'good' };
    host.start({ ...start, signature: 'round 1' });
    const store = (run: Start, input = 'good') =>
      host.ask('job-store', { id: ID, term: term(2), run: startMessage(run).run, input: btoa(input) });
    expect(() => store({ ...start, args: ['v2'] })).toThrow('already in use');
    expect(() => store(start, 'evil')).toThrow('does not match');
    store(start);
    host.crash();
    host.endWait();
    expect(host.started).toMatchObject([{ request: { args: ['v1'] }, input: 'good' }]);
    expect(host.ask('job-read', { id: ID, want: ['run'] }).run?.plan.signature).toBe('round 1');
  });

  it('runs the signed round after a restart, even if job-store has raised the round', () => {
    const host = new Host();
    host.jobs.set('signed', { ...(host.jobs.get('deploy') as JobRules), signed: true });
    const start = { job: 'signed', signature: 'round 1' };
    host.start(start);
    host.ask('job-store', { id: ID, term: term(2), run: startMessage({ ...start, round: 9 }).run });
    host.crash();
    host.endWait();
    expect(host.started).toMatchObject([{ request: { round: 1 } }]);
  });

  it('does not start an unsigned run if a reload makes the job require a signature during the drain', () => {
    const host = hostWith({ job: 'deploy' });
    host.jobs.set('deploy', { ...(host.jobs.get('deploy') as JobRules), signed: true });
    host.endWait();
    expect([host.state().record?.state, host.started, host.isDrained]).toEqual(['not-started', [], false]);
  });
});

describe('draining', () => {
  it('drains, runs, waits for the checks and returns, with increasing revisions', () => {
    const host = hostWith({ job: 'deploy' });
    expect([host.isDrained, host.started]).toEqual([true, []]);
    host.endWait();
    host.endScript();
    expect([host.waitsFor, host.isDrained]).toEqual(['checks', true]);
    host.endWait();
    expect([host.waitsFor, host.isDrained]).toEqual(['returned', false]);
    host.endWait('lb1 is slow');
    expect(host.reports.map(({ record }) => record?.state)).toEqual([
      'running',
      'checking',
      'returning',
      'succeeded',
    ]);
    expect(host.reports.every(({ revision }, at) => revision > (host.reports[at - 1]?.revision ?? 0))).toBe(
      true,
    );
    expect(host.state().record?.reason).toBe('lb1 is slow');
  });

  it('adds the notes about the checks and the return to a successful result', () => {
    const host = hostWith({ job: 'deploy' });
    host.endWait();
    host.endScript();
    host.endWait(undefined, 'no checks');
    host.endWait(undefined, 'kept by an operator');
    expect(host.state().record).toMatchObject({
      state: 'succeeded',
      reason: 'no checks; kept by an operator',
    });
  });

  it.each<[string, (host: Host) => void]>([
    ['failed', (host) => host.endScript({ exitCode: 1 })],
    ['timed-out', (host) => host.endScript({ how: 'timed-out' })],
    ['failed', (host) => [host.endScript(), host.endWait('check web is failing')]],
    ['failed', (host) => host.ask('job-abort', { id: ID, term: term(1), kill: true })],
    ['unknown', (host) => host.crash()],
  ])('stays drained after the job has started and the result is %s (%#)', (state, end) => {
    const host = deploying();
    end(host);
    expect(host.state().record).toMatchObject({ state, drained: true });
  });

  it('fails and leaves maintenance if a balancer does not confirm', () => {
    const host = hostWith({ job: 'deploy' });
    host.endWait('lb1 is held');
    expect(host.state().record).toMatchObject({ state: 'failed', reason: 'lb1 is held' });
    expect([host.isDrained, host.started]).toEqual([false, []]);
  });

  it('keeps the maintenance of an earlier failed run until a job succeeds', () => {
    const host = deploying();
    host.endScript({ exitCode: 1 });
    host.start({ job: 'deploy', id: SECOND_ID });
    host.endWait('lb1 is held');
    expect(host.isDrained).toBe(true);
    host.start({ job: 'deploy', epoch: 2, round: 2 });
    host.endWait();
    host.endScript();
    host.endWait();
    expect(host.isDrained).toBe(false);
  });

  it('ends an aborted drain, and starts the job only for a later term', () => {
    const host = hostWith({ job: 'deploy' });
    host.ask('job-abort', { id: ID, term: term(1), kill: false });
    expect([host.start({ job: 'deploy' }).record?.state, host.isDrained]).toEqual(['not-started', false]);
    expect(host.start({ job: 'deploy', epoch: 2 }).record?.state).toBe('draining');
  });

  it('does not start a job whose abort has overtaken the start request', () => {
    const host = new Host();
    host.ask('job-abort', { id: ID, term: term(1), kill: false });
    expect(host.start().record?.state).toBe('not-started');
  });

  it('continues every state except running after a crash', () => {
    const host = hostWith({ job: 'deploy', input: 'data' });
    host.crash();
    host.endWait();
    host.endScript();
    for (const wait of ['checks', 'returned']) {
      host.crash();
      expect(host.waitsFor).toBe(wait);
      host.endWait();
    }
    expect([host.state().record?.state, host.started]).toMatchObject(['succeeded', [{ input: 'data' }]]);
  });

  it('does not start the job if the agent returns after the time that it had announced', () => {
    const host = new Host();
    host.crash({ downMs: host.start({ job: 'deploy' }).remainingMs ?? 0 });
    expect([host.state().record?.state, host.isDrained, host.started]).toEqual(['not-started', false, []]);
  });
});

it('does not report a job as terminated while one of its processes is left', () => {
  const host = hostWith({ job: 'plain' });
  host.endScript({ how: 'timed-out', survivors: [4711] });
  expect(host.state().record?.reason).toMatch(/^signalled after .* still running \(PID 4711\)/);
});

describe('reboot jobs', () => {
  it.each<[string, (host: Host) => void]>([
    ['exits with 0', (host) => host.endScript()],
    ['is killed', (host) => host.endScript({ how: 'signalled' })],
    ['reports that its command was killed', (host) => host.endScript({ exitCode: 143 })],
    ['is terminated by the stopping agent', (host) => [host.target.stop(0, () => undefined), host.flush()]],
    ['never ends', () => undefined],
  ])('succeeds after a new boot and passing checks if the script %s', (_how, end) => {
    const host = hostWith({ job: 'reboot' });
    end(host);
    host.crash();
    expect(host.state().record?.state).toBe('rebooting');
    host.bootId = 'boot 2';
    host.crash();
    expect(host.waitsFor).toBe('checks');
    host.endWait();
    expect([host.state().record?.state, host.started.length]).toEqual(['succeeded', 1]);
  });

  it.each([
    ['the power fails during the script', () => {}, true],
    ['the agent crashes during the script', (host: Host) => host.crash(), true],
    ['the script exits', (host: Host) => host.endScript(), false],
    ['the shutdown kills the script', (host: Host) => host.endScript({ how: 'signalled' }), false],
  ])('notes a possibly unfinished script only if its end is unknown: %s', (_, end, hasNote) => {
    for (const error of [undefined, 'check web is failing']) {
      const host = hostWith({ job: 'reboot' });
      end(host);
      host.bootId = 'boot 2';
      host.crash();
      host.crash();
      host.endWait(error);
      const { state, reason = '' } = host.state().record ?? {};
      expect([state, reason.includes('may not have finished')]).toEqual([
        error ? 'failed' : 'succeeded',
        hasNote,
      ]);
    }
  });

  it('succeeds without a reboot if the script exits with 99, which fails any other job', () => {
    const host = hostWith({ job: 'reboot' });
    host.endScript({ exitCode: 99, reason: 'exit status 99' });
    host.endWait();
    expect(host.state().record).toMatchObject({ state: 'succeeded', reason: 'no reboot was needed' });
    const other = hostWith({ job: 'plain' });
    other.endScript({ exitCode: 99 });
    expect(other.state().record?.state).toBe('failed');
  });

  it.each([
    ['kernel init=10', 'kernel init=10', 'rebooting'],
    ['kernel init=10', 'kernel init=2000', 'checking'],
    ['kernel init=10', 'other init=10', 'checking'],
    ['kernel init=10', 'kernel', 'rebooting'],
    ['kernel', 'kernel init=10', 'rebooting'],
    ['kernel', 'kernel init=2000', 'checking'],
  ])('with the boot ID "%s" and then "%s", continues with %s', (before, after, state) => {
    const host = new Host();
    host.advance(1_000);
    host.bootId = before;
    host.start({ job: 'reboot' });
    host.endScript();
    expect(host.disk.get(ID)?.run.attempt?.bootId).toBe('kernel');
    host.bootId = after;
    host.crash({ downMs: 5_000 });
    expect(host.state().record?.state).toBe(state);
  });

  it('fails if the script fails, and times out if the host does not reboot', () => {
    const host = hostWith({ job: 'reboot' });
    host.endScript({ exitCode: 1 });
    expect(host.state().record?.state).toBe('failed');
    host.start({ job: 'reboot', epoch: 2, round: 2 });
    host.endScript();
    host.advance(300_000);
    expect(host.state().record).toMatchObject({
      state: 'timed-out',
      reason: expect.stringMatching(/did not reboot/),
    });
  });
});

describe('crashes and disk errors', () => {
  it('refuses the job while its script survives a crash, until a cancellation kills the script', () => {
    const host = hostWith();
    host.orphanPid = 4711;
    host.crash();
    expect(host.state().record?.state).toBe('unknown');
    expect(host.start({ epoch: 2, round: 2 }).record).toMatchObject({
      state: 'unknown',
      cause: 'busy',
      reason: expect.stringMatching(/not repeated.*process 4711/),
    });
    expect(host.start({ id: SECOND_ID }).record).toMatchObject(refused(/process 4711/));
    host.ask('job-abort', { id: ID, term: term(2), kill: true });
    expect(host.start({ epoch: 3, round: 2 }).record?.state).toBe('running');
  });

  it('refuses if the disk is full or the store is damaged', () => {
    const host = new Host();
    host.isDiskFull = true;
    expect(host.start().record).toMatchObject(refused(/disk full/));
    expect(() => host.ask('job-store', { id: SECOND_ID, term: term(1) })).toThrow('disk full');
    host.isDiskFull = false;
    host.crash({ problem: 'damaged' });
    expect(host.start().record).toMatchObject(refused(/damaged/));
    expect(host.started).toEqual([]);
  });

  it('reports a result that the disk rejects, and leaves it to the store to retry', () => {
    const host = hostWith();
    host.isDiskFull = true;
    host.endScript({ output: Buffer.alloc(5_000) });
    expect(host.state().record?.state).toBe('succeeded');
    expect(host.unsaved.get(ID)?.attempt?.record.state).toBe('succeeded');
  });

  it('does not start a job after a crash if only the abort had reached the disk', () => {
    const host = hostWith({ job: 'deploy' });
    host.send('job-abort', { id: ID, term: term(1), kill: false });
    host.finishOneWrite();
    host.crash();
    expect([host.state().record?.state, host.isDrained]).toEqual(['not-started', false]);
  });

  it('ends maintenance after a crash if only the result had reached the disk', () => {
    const host = hostWith({ job: 'deploy' });
    host.endWait();
    host.endScript();
    host.endWait();
    host.endWait();
    host.isDrained = true;
    host.crash();
    expect([host.state().record?.state, host.isDrained]).toEqual(['succeeded', false]);
  });

  it('undoes a failed drain if an operator ended the earlier maintenance while the run was being saved', () => {
    const host = new Host();
    host.isDrained = true;
    host.send('job-start', startMessage({ job: 'deploy' }));
    host.isDrained = false;
    host.flush();
    host.endWait('the drain was not confirmed');
    host.endWait();
    expect([host.state().record?.state, host.isDrained]).toEqual(['failed', false]);
  });

  it('keeps waiting for a reboot if the agent restarts while the wall clock is ahead', () => {
    const host = hostWith({ job: 'reboot' });
    host.endScript();
    host.wallErrorMs = 3_600_000;
    host.crash({ downMs: 1_000 });
    expect(host.state().record?.state).toBe('rebooting');
    host.advance(299_000);
    expect(host.state().record?.state).toBe('timed-out');
  });

  it('lets a restart proceed if the disk stalls', () => {
    const host = new Host();
    let isReady = false;
    host.send('job-store', { id: ID, term: term(1) });
    host.target.prepareRestart(0, () => {
      isReady = true;
    });
    host.target.tick(MAX_STOP_DISK_WAIT_MS - 1);
    expect(isReady).toBe(false);
    host.target.tick(MAX_STOP_DISK_WAIT_MS);
    expect(isReady).toBe(true);
  });

  it('reports that the job has not started only after the disk has that state', () => {
    const host = hostWith({ job: 'deploy' });
    host.isDiskFull = true;
    host.endWait();
    host.advance(SAVE_RETRY_MS);
    expect([host.state().record?.state, host.started]).toEqual(['draining', []]);
    host.isDiskFull = false;
    host.advance(SAVE_RETRY_MS);
    expect([host.state().record?.state, host.isDrained]).toEqual(['not-started', false]);
  });
});

describe('eviction', () => {
  const evictedRuns = (count: number, day: string) =>
    Array.from(
      { length: count },
      (_, n) => ({ id: idOf(n, day), state: 'succeeded', round: 1, revision: 1 }) as const,
    );

  it('keeps the result of an evicted run, and never evicts an active run', () => {
    const host = hostWith({ job: 'other' });
    runMany(host, 2 * MAX_STORED_RUNS);
    expect([host.disk.size <= MAX_STORED_RUNS, host.disk.has(ID), host.disk.has(idOf(0))]).toEqual([
      true,
      true,
      false,
    ]);
    host.crash();
    expect(host.start({ id: idOf(0), epoch: 2 }).record?.state).toBe('succeeded');
    expect(host.started).toHaveLength(2 * MAX_STORED_RUNS + 1);
  });

  it('does not run a forgotten ID, and an ID from the future does not block later runs', () => {
    const host = new Host();
    host.evicted = {
      horizon: '',
      runs: [...evictedRuns(MAX_EVICTED_RUNS - 1, '20200101'), ...evictedRuns(1, '99990101')],
    };
    host.crash();
    runMany(host, MAX_STORED_RUNS + 1);
    expect(host.evicted.runs).toHaveLength(MAX_EVICTED_RUNS);
    expect(host.start({ id: idOf(0, '20200101') }).record).toMatchObject({
      state: 'unknown',
      reason: expect.stringMatching(/older than/),
    });
    expect(host.start().record?.state).toBe('running');
  });

  it('refuses further IDs from the future before they can fill the index', () => {
    const host = new Host();
    host.evicted = { horizon: '', runs: evictedRuns(MAX_FUTURE_IDS, '99990101') };
    host.crash();
    expect(host.start({ id: idOf(0, '99990102') }).record).toMatchObject(refused(/future/));
    expect(host.start().record?.state).toBe('running');
  });
});

describe('the witness role', () => {
  const ledger = (epoch: number, sequence: number) =>
    ({ term: term(epoch), sequence, states: ['starting'] }) as const;
  const message = (epoch: number, sequence: number) => ({
    id: ID,
    term: term(epoch),
    ledger: ledger(epoch, sequence),
  });

  it('keeps the latest ledger, and gives it to a successor', () => {
    const host = new Host();
    host.ask('job-store', message(1, 2));
    host.ask('job-store', message(1, 1));
    host.crash();
    expect(host.ask('job-store', { id: ID, term: term(2) }).ledger).toEqual(ledger(1, 2));
    expect(host.ask('job-store', message(1, 3))).toMatchObject({
      state: { term: term(2) },
      ledger: ledger(1, 2),
    });
  });

  it('stores only its own runs on a member without jobs', () => {
    const host = new Host();
    host.jobs.clear();
    expect(host.start().record).toMatchObject(refused(/no jobs/));
    host.ask('job-store', { id: ID, term: term(1), run: startMessage().run });
    host.ask('job-abort', { id: ID, term: term(1), kill: false });
    expect(() => host.ask('job-store', message(1, 1))).toThrow('cannot be its witness');
    expect(host.disk.size).toBe(0);
    expect(host.ask('job-store', message(1, 1), 'web1').ledger).toEqual(ledger(1, 1));
  });
});

describe('restarting the agent', () => {
  it('waits for the script but not for the checks, and continues if the restart is cancelled', () => {
    const host = deploying();
    let isReady = false;
    host.target.prepareRestart(host.now, () => {
      isReady = true;
    });
    expect(isReady).toBe(false);
    host.endScript();
    expect([isReady, host.waitsFor]).toEqual([true, undefined]);
    host.target.cancelRestart(host.now);
    expect(host.waitsFor).toBe('checks');
  });

  it('leaves a run that arrives during the restart to the next process', () => {
    const host = new Host();
    host.target.prepareRestart(host.now, () => undefined);
    expect([host.start().record?.state, host.started]).toEqual(['starting', []]);
    host.crash();
    expect(host.started).toHaveLength(1);
  });

  it('refuses new runs when the restart has waited too long', () => {
    const host = hostWith();
    host.target.prepareRestart(host.now, () => undefined);
    host.advance(MAX_RESTART_DELAY_MS);
    expect(host.start({ id: SECOND_ID, job: 'other' }).record).toMatchObject(refused(/restart/));
  });
});

it.each([
  [true, [], undefined, true],
  [true, [], 1, true],
  [true, [], 0, false],
  [true, undefined, 1, false],
  [false, [], 1, false],
])(
  'a drain with reboot %s, duties %j and min-healthy %s checks the voters: %s',
  (reboot, duties, minHealthy, checks) => {
    const host = new Host();
    host.jobs.set('deploy', { ...host.jobs.get('deploy')!, reboot });
    const message = startMessage({ job: 'deploy' });
    Object.assign(message.run, { duties });
    Object.assign(message.run.plan.rollout, { minHealthy });
    host.ask('job-start', message);
    expect([host.waitsFor, host.sparesVoters]).toEqual(['drained', checks]);
  },
);
