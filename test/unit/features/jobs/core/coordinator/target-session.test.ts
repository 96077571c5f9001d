import { describe, expect, it } from 'vitest';
import { Rig, statesOf, webs } from './rig.ts';

describe('a start whose outcome is in doubt', () => {
  it('follows the job if only the reply was lost', () => {
    const rig = new Rig(webs(1));
    const web1 = rig.host('web1');
    web1.nextStart = 'lose reply';
    const run = rig.start();
    web1.isReachable = true;
    rig.pass(5_000);
    rig.finish('web1');
    expect([run.status().state, web1.starts]).toEqual(['succeeded', 1]);
  });

  it('reports unknown, and never unreachable, if the target does not answer again', () => {
    const rig = new Rig(webs(1));
    rig.host('web1').nextStart = 'lose reply';
    const run = rig.start();
    rig.setStatus('web1', 'failed');
    rig.pass(20_000);
    expect(run.status()).toMatchObject({ state: 'failed', counts: { unknown: 1 } });
  });

  it('invalidates a delayed request before it reports that the target has not started', () => {
    const rig = new Rig(webs(1));
    const web1 = rig.host('web1');
    web1.nextStart = 'delay';
    const run = rig.start();
    run.cancel(rig.now, false);
    web1.isReachable = true;
    rig.pass(5_000);
    web1.deliverDelayed();
    expect([statesOf(run), web1.starts]).toEqual([['not-started'], 0]);
  });

  it('uses a result that is reported before the reply to the start', () => {
    const rig = new Rig(webs(1));
    const web1 = rig.host('web1');
    const handle = web1.handle.bind(web1);
    web1.handle = (topic, message) => {
      const reply = handle(topic, message);
      web1.change({ state: 'succeeded' });
      rig.coordinators.get('a')?.report(rig.now, 'web1', web1.state);
      return reply;
    };
    expect(rig.start().status().state).toBe('succeeded');
  });

  it('gives up on a target that answers other requests but never receives the start', () => {
    const rig = new Rig(webs(1));
    const web1 = rig.host('web1');
    web1.nextStart = 'delay';
    const run = rig.start();
    for (let attempt = 0; attempt < 20; attempt += 1) {
      Object.assign(web1, { nextStart: 'delay', isReachable: true });
      rig.pass(1_000);
    }
    expect([run.status().state, ...statesOf(run)]).toEqual(['failed', 'unreachable']);
  });

  it('does not retry an undelivered request after a cancellation', () => {
    const rig = new Rig(webs(1));
    rig.host('web1').isReachable = false;
    const run = rig.start();
    run.cancel(rig.now, false);
    rig.host('web1').isReachable = true;
    rig.pass(5_000);
    expect([statesOf(run), rig.host('web1').starts]).toEqual([['not-started'], 0]);
  });

  it('retries an undelivered request briefly, and then reports unreachable', () => {
    const rig = new Rig(webs(2));
    for (const name of webs(2)) rig.host(name).isReachable = false;
    const run = rig.start();
    rig.pass(2_000);
    rig.host('web1').isReachable = true;
    rig.pass(10_000);
    expect(statesOf(run)).toEqual(['running', 'unreachable']);
  });
});

describe('a target that stops answering', () => {
  it('keeps its slot until its own time limit has passed', () => {
    const rig = new Rig(webs(5), { batch: 1 });
    const run = rig.start();
    rig.setStatus('web1', 'failed');
    rig.pass(290_000);
    expect(statesOf(run).slice(0, 2)).toEqual(['unknown', 'waiting']);
    rig.pass(20_000);
    expect(statesOf(run).slice(0, 2)).toEqual(['unknown', 'running']);
  });

  it('gets its real result if it returns while the run continues', () => {
    const rig = new Rig(webs(2));
    const run = rig.start();
    rig.setStatus('web1', 'failed');
    rig.pass(20_000);
    rig.finish('web1');
    rig.setStatus('web1', 'alive');
    rig.pass(5_000);
    expect(statesOf(run)).toEqual(['succeeded', 'running']);
  });

  it('is running again if it returns before its job has ended', () => {
    const rig = new Rig(webs(2));
    const run = rig.start();
    rig.setStatus('web1', 'failed');
    rig.pass(20_000);
    rig.setStatus('web1', 'alive');
    rig.pass(5_000);
    rig.finish('web2');
    expect([run.isRunning, statesOf(run)]).toEqual([true, ['running', 'succeeded']]);
  });

  it.each([
    ['alive', ['running', 'waiting']],
    ['failed', ['unknown', 'waiting']],
    ['left', ['unknown', 'running']],
  ] as const)('and is %s leaves the first two targets %j after 20 seconds', (status, states) => {
    const rig = new Rig(webs(5), { batch: 1 });
    const run = rig.start();
    rig.setStatus('web1', status);
    rig.host('web1').isReachable = false;
    rig.pass(20_000);
    expect(statesOf(run).slice(0, 2)).toEqual(states);
  });

  it('stays active during a reboot after a resume, although its time limit is not known', () => {
    const rig = new Rig(webs(5), { batch: 1 }, { reboot: true });
    rig.start();
    rig.setStatus('web1', 'failed');
    const run = rig.resume('b');
    rig.pass(200_000);
    expect([run.isRunning, rig.host('web2').starts]).toEqual([true, 0]);
  });

  it('ends the run if it may still start the job and fills the window', () => {
    const rig = new Rig(webs(5), { batch: 1 });
    const run = rig.start();
    rig.finish('web1', { state: 'draining' });
    rig.setStatus('web1', 'failed');
    rig.pass(20_000);
    expect(run.status()).toMatchObject({ state: 'failed', counts: { unknown: 1, 'not-started': 4 } });
    expect(run.status().reason).toContain('window is full');
  });

  it('lets the run continue if at least one of the silent targets in the window has a time limit', () => {
    const rig = new Rig(webs(7), { batch: 2 });
    rig.start();
    rig.finish('web1');
    rig.finish('web2', { state: 'draining' });
    for (const name of ['web2', 'web3']) rig.setStatus(name, 'failed');
    rig.pass(320_000);
    expect(rig.host('web4').starts).toBe(1);
  });

  it('keeps its slot after leaving the cluster during the drain, until it can no longer start the job', () => {
    const rig = new Rig(webs(5), { batch: 1 });
    rig.start();
    rig.finish('web1', { state: 'draining' });
    rig.setStatus('web1', 'left');
    rig.pass(290_000);
    expect(rig.running).toEqual([]);
    rig.pass(20_000);
    expect(rig.running).toEqual(['web2']);
  });

  it('stays active during a reboot if the shutdown has discarded the reports that follow the drain', () => {
    const rig = new Rig(webs(5), { batch: 1, maxFailures: 0 }, { drain: true, reboot: true });
    const run = rig.start();
    rig.finish('web1', { state: 'draining' });
    rig.setStatus('web1', 'failed');
    rig.pass(200_000);
    expect(statesOf(run).slice(0, 2)).toEqual(['draining', 'waiting']);
  });

  it('stays active during a reboot, even if its agent has left the cluster', () => {
    const rig = new Rig(webs(5), { batch: 1, maxFailures: 0 }, { reboot: true });
    const run = rig.start();
    rig.setStatus('web1', 'left');
    rig.pass(200_000);
    expect(statesOf(run).slice(0, 2)).toEqual(['running', 'waiting']);
    rig.setStatus('web1', 'alive');
    rig.finish('web1');
    expect(rig.running).toEqual(['web2']);
  });

  it.each(['draining', 'running', 'rebooting'] as const)(
    'is awaited in the state %s of a reboot job after a cancellation, but not after one with -kill',
    (state) => {
      const rig = new Rig(webs(2), { batch: 1 }, { reboot: true });
      const run = rig.start();
      rig.finish('web1', { state });
      rig.setStatus('web1', 'failed');
      run.cancel(rig.now, false);
      rig.pass(100_000);
      expect(run.isRunning).toBe(true);
      run.cancel(rig.now, true);
      rig.pass(5_000);
      expect([run.status().state, ...statesOf(run)]).toEqual(['cancelled', 'unknown', 'not-started']);
    },
  );

  it('is not started again if it has lost its record of the run', () => {
    const rig = new Rig(webs(1));
    const run = rig.start();
    rig.host('web1').record = undefined;
    rig.pass(5_000);
    expect([statesOf(run), rig.host('web1').starts]).toEqual([['unknown'], 1]);
  });
});

it('ignores a report that a newer report has overtaken', () => {
  const rig = new Rig(webs(1));
  const run = rig.start();
  const stale = rig.host('web1').state;
  rig.finish('web1', { state: 'checking' });
  run.report(rig.now, 'web1', stale);
  expect(statesOf(run)).toEqual(['checking']);
});

it.each(['checking', 'succeeded'] as const)(
  'keeps the reported state %s if an older reply to a poll arrives later',
  (state) => {
    const rig = new Rig(webs(2));
    const run = rig.start();
    const web1 = rig.host('web1');
    const stale = { state: web1.state };
    web1.handle = () => {
      web1.change({ state });
      run.report(rig.now, 'web1', web1.state);
      return stale;
    };
    rig.pass(5_000);
    expect(statesOf(run)).toEqual([state, 'running']);
  },
);
