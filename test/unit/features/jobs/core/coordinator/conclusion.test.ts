import { expect, it } from 'vitest';
import type { HostReport } from '../../../../../../src/api/releases.ts';
import { CodedError } from '../../../../../../src/base/errors.ts';
import { uncoordinatedRun } from '../../../../../../src/features/jobs/core/coordinator/resume.ts';
import { FAILING, Rig, statesOf, webs } from './rig.ts';

const ORDER = 5;

/** Returns a deploy without a watch time, whose last target is about to succeed. */
function beforeEnd() {
  const plan = { catchUp: { order: ORDER, coversAll: true } };
  const rig = new Rig(webs(3), { batch: 1, maxFailures: 0, watchTimeMs: 0 }, { drain: true, plan });
  const run = rig.start();
  rig.finish('web1');
  rig.finish('web2');
  const end = (afterMs: number) => {
    if (rig.running.length > 0) rig.finish('web3');
    rig.pass(afterMs);
    return run.status();
  };
  const addHost = (report: Partial<HostReport>): void => {
    Object.assign(rig.host('b'), { view: rig.host('web1').view, report });
  };
  return { rig, run, end, addHost };
}

it('makes a deploy the current run, and succeeds, if every host passes', () => {
  const { rig, end } = beforeEnd();
  expect(end(0)).toMatchObject({ state: 'succeeded', isCurrent: true, notes: [] });
  expect(rig.promotions).toBe(1);
});

it('fails a run that was not watched if an updated host fails its checks, and keeps the current run', () => {
  const { rig, run, end } = beforeEnd();
  rig.host('web1').report = FAILING;
  expect(end(9_000)).toMatchObject({ state: 'running', reason: expect.stringContaining('HTTP 500') });
  expect([end(2_000).state, statesOf(run), rig.promotions]).toEqual([
    'failed',
    ['failed', 'succeeded', 'succeeded'],
    0,
  ]);
});

it('fails if a target cannot report its release', () => {
  const { rig, end } = beforeEnd();
  rig.host('web1').report = new CodedError('ERR_DIRECT_TOPIC', 'unknown topic');
  expect(end(0)).toMatchObject({ state: 'failed', reason: expect.stringContaining('web1') });
});

it('waits for a fresh result of the checks', () => {
  const { rig, end } = beforeEnd();
  rig.host('web1').report = { checks: { result: 'pending' } };
  expect(end(5_000).state).toBe('running');
  rig.host('web1').report = {};
  expect(end(1_000).state).toBe('succeeded');
});

it('notices a host that fails while the run waits for another host', () => {
  const { rig, run, end } = beforeEnd();
  rig.host('web1').report = FAILING;
  end(5_000);
  rig.host('web1').report = {};
  rig.host('web2').report = FAILING;
  end(12_000);
  expect(statesOf(run)).toEqual(['succeeded', 'failed', 'succeeded']);
});

it.each([
  ['passes its checks', {}, 'succeeded'],
  ['fails its checks', FAILING, 'failed'],
  ['has its application stopped', { checks: { ...FAILING.checks, isStopped: true } }, 'succeeded'],
])('names a host in maintenance that %s', (_title, report, state) => {
  const { rig, end } = beforeEnd();
  rig.host('web1').report = { ...report, maintenance: 'operator' };
  expect(end(12_000)).toMatchObject({ state, isCurrent: true, notes: [expect.stringContaining('web1')] });
});

it('fails if a host with the tags but without the job has joined, and still becomes the current run', () => {
  const { rig, end } = beforeEnd();
  rig.selected.add('b');
  expect(end(0)).toMatchObject({
    state: 'failed',
    isCurrent: true,
    reason: expect.stringContaining('not declared on b'),
  });
});

it('waits for a host in service that has missed the run, until it has caught up', () => {
  const { end, addHost } = beforeEnd();
  addHost({ order: ORDER - 1 });
  expect(end(5_000)).toMatchObject({
    state: 'running',
    isCurrent: true,
    reason: 'waiting for b to catch up',
  });
  addHost({ order: ORDER - 1, progress: 'updating', maintenance: 'automatic' });
  expect(end(5_000).state).toBe('running');
  addHost({ order: ORDER });
  expect(end(1_000).state).toBe('succeeded');
});

it('fails after the drain timeout if a host in service does not catch up', () => {
  const { end, addHost } = beforeEnd();
  addHost({ order: ORDER - 1 });
  expect(end(31_000)).toMatchObject({ state: 'failed', reason: 'another release may be in service on b' });
});

it('does not wait for a new host that is held out of service', () => {
  const { end, addHost } = beforeEnd();
  addHost({ ...FAILING, maintenance: 'automatic' });
  expect(end(0).state).toBe('succeeded');
});

it('fails if an updated host has executed a later run', () => {
  const { rig, end } = beforeEnd();
  rig.host('web1').report = { run: 'other', order: ORDER + 1 };
  expect([end(0).state, rig.promotions]).toEqual(['failed', 0]);
});

it('waits for a silent host until it fails, and fails if it stays alive', () => {
  const dying = beforeEnd();
  dying.rig.host('web1').isReachable = false;
  expect(dying.end(5_000).state).toBe('running');
  dying.rig.setStatus('web1', 'failed');
  expect(dying.end(1_000).state).toBe('succeeded');
  const silent = beforeEnd();
  silent.rig.host('web1').isReachable = false;
  expect(silent.end(61_000)).toMatchObject({ state: 'failed', reason: expect.stringContaining('web1') });
});

it('fails if most updated hosts have failed, because they may serve beyond a partition', () => {
  const { rig, end } = beforeEnd();
  for (const name of webs(2)) rig.setStatus(name, 'failed');
  expect(end(61_000)).toMatchObject({ state: 'failed', reason: expect.stringContaining('web1') });
});

it('fails if the run cannot be saved as the current run', () => {
  const { rig, end } = beforeEnd();
  rig.promotionFailure = 'no room';
  expect(end(0)).toMatchObject({ state: 'failed', reason: 'no room', isUnsaved: true });
});

it('is interrupted, not successful, if its coordinator dies before the verdict', () => {
  const { rig, end } = beforeEnd();
  rig.host('web1').report = FAILING;
  end(1_000);
  expect(uncoordinatedRun(rig.inspect('b')).state).toBe('interrupted');
});
