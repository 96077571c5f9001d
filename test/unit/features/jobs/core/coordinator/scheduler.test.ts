import { describe, expect, it } from 'vitest';
import { CodedError } from '../../../../../../src/base/errors.ts';
import {
  chooseWitnesses,
  executionOrder,
} from '../../../../../../src/features/jobs/core/coordinator/order.ts';
import { MAX_OPEN_REQUESTS } from '../../../../../../src/features/jobs/core/coordinator/request-queue.ts';
import { Rig, startsOf, statesOf, webs } from './rig.ts';

const FAILED = { state: 'failed', exitCode: 1 } as const;

describe('the order of targets', () => {
  it('compares numbers by value and puts the coordinator last', () => {
    expect(executionOrder(['web10', 'db1', 'web2', 'web1'], 'db1')).toEqual(['web1', 'web2', 'web10', 'db1']);
  });

  it.each([
    [1, ['web1']],
    [2, ['web1', 'web2', 'a']],
    [4, ['web1', 'web3', 'web4']],
    [10, ['web2', 'web4', 'web6', 'web8', 'web10']],
  ])('spreads the witnesses over %i targets', (count, expected) => {
    const rig = new Rig(webs(count), { batch: 1 });
    expect(chooseWitnesses(rig.plan, { self: 'a', member: (name) => rig.host(name).view })).toEqual(expected);
  });
});

describe('a run without a window', () => {
  it('starts all targets at once with one request each', () => {
    const rig = new Rig(webs(24));
    const run = rig.start();
    for (const name of rig.running) rig.finish(name);
    expect(run.status()).toMatchObject({ state: 'succeeded', counts: { succeeded: 24 } });
    expect({ requests: rig.sent, time: rig.now }).toEqual({ requests: 24, time: 0 });
  });

  it.each([
    ['no input', '', MAX_OPEN_REQUESTS],
    ['the largest input', 'x'.repeat(1_400_000), 6],
  ])('limits the open requests to 1,000 targets with %s', (_what, input, limit) => {
    const rig = new Rig(webs(1_000), {}, { input });
    rig.start();
    expect(rig.running).toHaveLength(1_000);
    expect(rig.maxOpenRequests).toBe(limit);
  });

  it('reports failed members, Serf agents and members without the job, and contacts none of them', () => {
    const rig = new Rig(webs(4));
    rig.setStatus('web1', 'failed');
    rig.host('web2').view = { status: 'alive', isReeve: false, job: undefined };
    rig.host('web3').view = { status: 'alive', isReeve: true, job: undefined };
    const run = rig.start();
    rig.finish('web4');
    expect(run.status()).toMatchObject({
      state: 'failed',
      targets: [
        { state: 'unreachable' },
        { state: 'refused', reason: expect.stringContaining('Serf') },
        { state: 'refused', reason: expect.stringContaining("does not declare the job 'deploy'") },
        { state: 'succeeded' },
      ],
    });
    expect(rig.sent).toBe(1);
  });

  it("starts the coordinator's own host together with the others if the job neither drains nor reboots", () => {
    const rig = new Rig(['a', ...webs(2)]);
    rig.start();
    expect(rig.running).toEqual(['a', 'web1', 'web2']);
  });

  it('reports a member that has left or was reaped as unreachable, and contacts neither', () => {
    const rig = new Rig(webs(2));
    rig.setStatus('web1', 'left');
    Object.assign(rig.host('web2'), { view: undefined });
    expect([statesOf(rig.start()), rig.sent]).toEqual([['unreachable', 'unreachable'], 0]);
  });

  it('has witnesses and finds the balancers even if only one target drains', () => {
    const rig = new Rig(webs(2), { minHealthy: 0 }, { drain: true });
    rig.host('web1').view = { ...rig.host('web1').view, job: { drain: false, reboot: false, signed: false } };
    rig.balancers = ['lb'];
    expect(rig.start().snapshot().run.witnesses).not.toEqual([]);
    expect(rig.host('web2').peers?.balancers).toEqual(['lb']);
  });

  it('drains no target if the balancers cannot be found', () => {
    const rig = new Rig(webs(2), {}, { drain: true });
    rig.surveyError = new CodedError('ERR_DIRECT_TIMEOUT', 'no reply');
    expect([rig.start().status().state, rig.running]).toEqual(['interrupted', []]);
  });

  it('finds a result by polling if the report is lost', () => {
    const rig = new Rig(webs(1));
    const run = rig.start();
    rig.host('web1').change({ state: 'succeeded' });
    rig.pass(5_000);
    expect(run.status().state).toBe('succeeded');
  });
});

describe('a rolling run', () => {
  it('starts one canary and then slides the window', () => {
    const rig = new Rig(webs(5), { batch: 2, maxFailures: 0 });
    rig.start();
    expect(rig.running).toEqual(['web1']);
    rig.finish('web1');
    expect(rig.running).toEqual(['web2', 'web3']);
    rig.finish('web3');
    expect(rig.running).toEqual(['web2', 'web4']);
  });

  it('starts the targets in the order of their names, whatever their order in the request', () => {
    const rig = new Rig(webs(3).reverse(), { batch: 1 });
    rig.start();
    expect(rig.running).toEqual(['web1']);
    rig.resume('b');
    rig.finish('web1');
    expect(rig.running).toEqual(['web2']);
  });

  it('counts a silent target against -max-failures, and ends only after the running targets', () => {
    const rig = new Rig(webs(5), { batch: 3, maxFailures: 0 });
    const run = rig.start();
    rig.finish('web1');
    rig.setStatus('web2', 'failed');
    rig.pass(20_000);
    rig.finish('web3');
    expect([run.isRunning, rig.host('web5').starts]).toEqual([true, 0]);
    rig.finish('web4');
    expect(statesOf(run)).toEqual(['succeeded', 'unknown', 'succeeded', 'succeeded', 'not-started']);
  });

  it('fills both slots if a second target finishes while the ledger is being written', () => {
    const rig = new Rig(webs(5), { batch: 2 });
    const run = rig.start();
    rig.finish('web1');
    rig.host('web2').change({ state: 'succeeded' });
    run.report(rig.now, 'web2', rig.host('web2').state);
    rig.finish('web3');
    expect(rig.running).toEqual(['web4', 'web5']);
  });

  it('stops after a failed canary', () => {
    const rig = new Rig(webs(3), { batch: 2, maxFailures: 0 });
    const run = rig.start();
    rig.finish('web1', FAILED);
    expect(statesOf(run)).toEqual(['failed', 'not-started', 'not-started']);
    expect(run.status()).toMatchObject({ state: 'failed', reason: expect.stringContaining('web1') });
  });

  it('has one failure budget for the whole run, which unreachable targets do not use', () => {
    const rig = new Rig(webs(6), { batch: 2, maxFailures: 1 });
    rig.setStatus('web2', 'failed');
    const run = rig.start();
    rig.finish('web1', FAILED);
    expect(rig.running).toEqual(['web3']);
    rig.finish('web3');
    rig.finish('web4', FAILED);
    expect(rig.host('web5').aborts).toEqual([false]);
    rig.finish('web5');
    expect(statesOf(run)).toEqual([
      'failed',
      'unreachable',
      'succeeded',
      'failed',
      'succeeded',
      'not-started',
    ]);
  });

  it("starts the coordinator's own host only when all other targets have a result", () => {
    const rig = new Rig(['a', ...webs(2)], { batch: 3 });
    rig.start();
    rig.finish('web1');
    expect(rig.running).toEqual(['web2']);
    rig.finish('web2');
    expect(rig.running).toEqual(['a']);
  });

  it('lets running jobs finish after a cancellation, and terminates them with kill', () => {
    const rig = new Rig(webs(2), { batch: 1 });
    const run = rig.start();
    for (const kill of [false, true]) {
      run.cancel(rig.now, kill);
      rig.settle();
    }
    expect(rig.host('web1').aborts).toEqual([false, true]);
    rig.finish('web1', FAILED);
    expect(run.status()).toMatchObject({ state: 'cancelled', counts: { failed: 1, 'not-started': 1 } });
  });

  it('still terminates the jobs if a plain cancellation follows a kill', () => {
    const rig = new Rig(webs(1), { batch: 1 });
    const run = rig.start();
    rig.host('web1').isReachable = false;
    for (const kill of [true, false]) run.cancel(rig.now, kill);
    rig.pass(1_000);
    rig.host('web1').isReachable = true;
    rig.pass(5_000);
    expect(rig.host('web1').aborts).toEqual([true]);
  });

  it('can be cancelled while it waits for its witnesses', () => {
    const rig = new Rig(webs(3), { batch: 1 });
    for (const name of ['web2', 'web3']) rig.host(name).isReachable = false;
    const run = rig.start();
    run.cancel(rig.now, false);
    expect([run.status().state, startsOf(rig)]).toEqual(['cancelled', [0, 0, 0]]);
  });

  it('waits for its witnesses as long as a target is rebooting, and then continues', () => {
    const rig = new Rig(webs(4), { batch: 2 }, { reboot: true });
    rig.start();
    rig.finish('web1');
    for (const name of ['web1', 'web3']) rig.host(name).isReachable = false;
    rig.finish('web2');
    rig.pass(120_000);
    expect(rig.host('web4').starts).toBe(0);
    rig.host('web3').isReachable = true;
    rig.pass(5_000);
    expect(rig.host('web4').starts).toBe(1);
  });

  it('starts no target while most witnesses are unreachable, and claims no result', () => {
    const rig = new Rig(webs(3), { batch: 1 });
    for (const name of ['web2', 'web3']) rig.host(name).isReachable = false;
    const run = rig.start();
    rig.pass(120_000);
    expect(run.status()).toMatchObject({
      state: 'interrupted',
      reason: expect.stringContaining('web2, web3'),
    });
    expect(statesOf(run)).toEqual(['waiting', 'waiting', 'waiting']);
    expect(rig.running).toEqual([]);
  });
});

describe('-min-healthy', () => {
  it('keeps one instance by default, and counts active targets as unhealthy before gossip does', () => {
    const rig = new Rig(webs(3), {}, { drain: true });
    const run = rig.start();
    expect(rig.running).toEqual(['web1', 'web2']);
    expect(run.status().reason).toContain("service 'web'");
    rig.finish('web1');
    expect(rig.running).toEqual(['web2', 'web3']);
  });

  it("repairs the coordinator's own host first if a deploy is blocked without that host", () => {
    const rig = new Rig(['a', 'web1'], { batch: 1 }, { drain: true });
    const own = rig.host('a');
    own.view = { ...own.view, job: { drain: true, reboot: false, signed: false, catchUp: true } };
    own.isHealthy = false;
    rig.start();
    expect(rig.running).toEqual(['a']);
    own.isHealthy = true;
    rig.finish('a');
    expect(rig.running).toEqual(['web1']);
  });

  it('drains the only instance of a service by default', () => {
    const rig = new Rig(webs(1), {}, { drain: true });
    rig.start();
    expect(rig.running).toEqual(['web1']);
  });

  it('counts a failed target that stays drained as unhealthy', () => {
    const rig = new Rig(webs(2), {}, { drain: true });
    rig.start();
    rig.finish('web1', { ...FAILED, drained: true });
    expect(rig.running).toEqual([]);
  });

  it('starts an unhealthy target first, because the job may repair it', () => {
    const rig = new Rig(webs(2), { batch: 1 }, { drain: true });
    rig.host('web2').isHealthy = false;
    rig.start();
    expect(rig.running).toEqual(['web2']);
    rig.finish('web2');
    expect(rig.running).toEqual([]);
    rig.host('web2').isHealthy = true;
    rig.clusterChanged();
    expect(rig.running).toEqual(['web1']);
  });

  it('gives up on all blocked targets after 20 seconds if no target could start', () => {
    const rig = new Rig(webs(40), { batch: 1, minHealthy: 40 }, { drain: true });
    const run = rig.start();
    rig.pass(19_999);
    expect([run.isRunning, run.status().reason]).toEqual([true, expect.stringContaining('for up to 20s')]);
    rig.pass(1);
    expect(run.status()).toMatchObject({ state: 'failed', counts: { 'not-started': 40 } });
  });

  it('restarts the wait after every target', () => {
    const rig = new Rig(webs(3), { batch: 1, minHealthy: 2 }, { drain: true });
    const run = rig.start();
    for (const name of webs(2)) {
      rig.host(name).isHealthy = false;
      rig.finish(name);
      rig.pass(20_000);
      rig.host(name).isHealthy = true;
      rig.clusterChanged();
    }
    expect(statesOf(run)).toEqual(['succeeded', 'succeeded', 'running']);
  });

  it('waits for one drain timeout after a target has succeeded', () => {
    const rig = new Rig(webs(2), { batch: 1 }, { drain: true });
    rig.host('web2').isHealthy = false;
    const run = rig.start();
    rig.finish('web2');
    rig.pass(29_999);
    expect(run.isRunning).toBe(true);
    rig.pass(1);
    expect(run.status().counts).toEqual({ succeeded: 1, 'not-started': 1 });
  });
});

it.each([
  [1, 'not-started'],
  [0, 'running'],
])('with -batch=%i, a target that is busy with another run leaves the next target %s', (batch, next) => {
  const rig = new Rig(webs(2), { batch });
  rig.host('web1').change({ state: 'refused', cause: 'busy', reason: 'wait' });
  expect(statesOf(rig.start())).toEqual(['refused', next]);
});

it("starts the coordinator's own host if all other targets are skipped", () => {
  const rig = new Rig(['web1', 'web2', 'a'], {}, { reboot: true });
  rig.setStatus('web1', 'failed');
  rig.setStatus('web2', 'failed');
  rig.start();
  expect(rig.running).toEqual(['a']);
});
