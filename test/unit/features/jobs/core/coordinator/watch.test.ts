import { expect, it } from 'vitest';
import type { Rollout } from '../../../../../../src/api/jobs.ts';
import { FAILING, Rig, startsOf, statesOf, webs } from './rig.ts';

function watched(rollout: Partial<Rollout> = {}) {
  const rig = new Rig(
    webs(3),
    { batch: 1, maxFailures: 0, watchTimeMs: 30_000, ...rollout },
    { drain: true },
  );
  const run = rig.start();
  rig.finish('web1');
  return { rig, run };
}

it('starts the next hosts only when the canary has passed in service for the watch time', () => {
  const { rig, run } = watched({ batch: 2 });
  rig.pass(29_000);
  expect([rig.running, run.status().reason]).toEqual([[], 'watching the checks of web1 in service for 30s']);
  rig.pass(1_000);
  expect(rig.running).toEqual(['web2', 'web3']);
});

it('stops at a canary whose check becomes failing, and resumes without repeating its script', () => {
  const { rig, run } = watched();
  rig.pass(20_000);
  rig.host('web1').report = FAILING;
  rig.pass(1_000);
  expect([run.status().state, statesOf(run)]).toEqual(['failed', ['failed', 'not-started', 'not-started']]);
  expect(run.status().targets[0]).toMatchObject({
    relapsed: true,
    reason: 'after its return to service, HTTP 500',
  });
  rig.host('web1').report = {};
  rig.resume('b');
  rig.pass(29_000);
  expect(startsOf(rig)).toEqual([1, 0, 0]);
  rig.pass(1_000);
  expect(startsOf(rig)).toEqual([1, 1, 0]);
});

it('fails a canary that stops answering', () => {
  const { rig, run } = watched();
  rig.setStatus('web1', 'failed');
  rig.pass(12_000);
  expect(run.status().targets[0]?.reason).toBe('after its return to service, the host stopped answering');
});

it('watches the next host if the canary enters maintenance', () => {
  const { rig, run } = watched();
  rig.host('web1').report = { maintenance: 'operator' };
  rig.pass(1_000);
  rig.finish('web2');
  rig.pass(29_000);
  expect([rig.running, run.status().reason]).toEqual([[], 'watching the checks of web2 in service for 30s']);
});

it('does not wait for a canary that has no checks', () => {
  const { rig } = watched();
  rig.host('web1').report = { checks: { result: 'none' } };
  rig.pass(1_000);
  expect(rig.running).toEqual(['web2']);
});

it.each([
  ['passes again', 8_000, ['succeeded', 'succeeded', 'running']],
  ['keeps failing', 12_000, ['failed', 'succeeded', 'not-started']],
])('holds the next drain for an updated host that %s', (_title, failsForMs, expected) => {
  const { rig, run } = watched();
  rig.pass(30_000);
  rig.host('web1').report = FAILING;
  rig.finish('web2');
  rig.pass(failsForMs);
  expect(startsOf(rig)).toEqual([1, 1, 0]);
  rig.host('web1').report = {};
  rig.pass(1_000);
  expect(statesOf(run)).toEqual(expected);
});

it('asks no host if the watch time is 0 and the job has no catch_up', () => {
  const { rig, run } = watched({ watchTimeMs: 0 });
  rig.host('web1').report = FAILING;
  rig.finish('web2');
  rig.finish('web3');
  expect(run.status().state).toBe('succeeded');
});

it('does not count a run as successful that is cancelled while it watches its only host', () => {
  const rig = new Rig(webs(1), { batch: 1, watchTimeMs: 30_000 }, { drain: true });
  const run = rig.start();
  rig.finish('web1');
  run.cancel(rig.now, true, 'the rollback');
  expect(run.status()).toMatchObject({ state: 'cancelled', replacedBy: 'the rollback' });
});
