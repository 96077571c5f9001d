import { describe, expect, it } from 'vitest';
import { CodedError } from '../../../../../../src/base/errors.ts';
import { uncoordinatedRun } from '../../../../../../src/features/jobs/core/coordinator/resume.ts';
import type { RunCoordinator } from '../../../../../../src/features/jobs/core/coordinator/run-coordinator.ts';
import type { SavedRun } from '../../../../../../src/features/jobs/core/messages.ts';
import { ID, Rig, startsOf, statesOf, webs } from './rig.ts';

const EARLIER = '20261226-050000-aaaaaa';
const LATER = '20261226-070000-bbbbbb';
const REASON = `the run stopped because web1 has executed the later run ${LATER}`;

/** Returns a rolling run whose canary has succeeded, unnoticed by the coordinator, and has then executed `latest`. */
function afterCanary(latest: string, hasList = true): Rig {
  const rig = new Rig(webs(4), { batch: 1 });
  for (const name of webs(4)) rig.host(name).latest = [EARLIER];
  rig.start('a', hasList ? [EARLIER] : undefined);
  rig.host('web1').change({ state: 'succeeded' });
  rig.host('web1').latest = [latest];
  return rig;
}

const coordinatorOf = (rig: Rig): RunCoordinator => rig.coordinators.get('a') as RunCoordinator;

const ABSENCES: Record<string, (rig: Rig) => unknown> = {
  restart: (rig) => rig.restart(),
  stall: (rig) => (rig.now += 10_001),
  suspend: (rig) => (rig.suspendedMs += 10_001),
};

describe.each(Object.entries(ABSENCES))('a coordinator that returns from a %s', (_name, leave) => {
  it.each([true, false])('fails the run after a later run (list of earlier runs: %s)', (hasList) => {
    const rig = afterCanary(LATER, hasList);
    leave(rig);
    rig.pass(3_000);
    expect(coordinatorOf(rig).status()).toMatchObject({
      state: 'failed',
      reason: REASON,
      isSuperseded: true,
    });
    expect(startsOf(rig)).toEqual([1, 0, 0, 0]);
    expect(coordinatorOf(rig).isFinished).toBe(true);
  });

  it.each([true, false])('otherwise continues, and stops asking (list of earlier runs: %s)', (hasList) => {
    const rig = afterCanary(ID, hasList);
    leave(rig);
    rig.pass(120_000);
    for (const name of webs(4).slice(1)) rig.finish(name);
    expect(coordinatorOf(rig).status().state).toBe('succeeded');
    expect(rig.host('web1').surveys).toBeLessThanOrEqual(2);
  });

  it('waits for a target that it cannot reach at first', () => {
    const rig = afterCanary(LATER);
    rig.host('web1').latest = new CodedError('ERR_DIRECT_TIMEOUT', 'no reply');
    leave(rig);
    rig.pass(4_000);
    rig.host('web1').latest = [LATER];
    rig.pass(2_000);
    expect(coordinatorOf(rig).status().reason).toBe(REASON);
    expect(startsOf(rig)).toEqual([1, 0, 0, 0]);
  });
});

describe('the survey of a returning coordinator', () => {
  it.each([
    ['ERR_DIRECT_TIMEOUT', 5_000],
    ['ERR_DIRECT_TOPIC', 0],
  ] as const)('gives up on a target that fails with %s after %d ms', (code, waitMs) => {
    const rig = afterCanary(ID);
    rig.host('web4').latest = new CodedError(code, 'no reply');
    rig.restart();
    rig.pass(waitMs);
    expect(rig.running).toEqual(['web2']);
  });

  it('does not delay a cancellation', () => {
    const rig = afterCanary(ID);
    rig.host('web4').latest = new CodedError('ERR_DIRECT_TIMEOUT', 'no reply');
    const run = rig.restart();
    run.cancel(rig.now, false);
    expect(statesOf(run)).toEqual(['succeeded', 'not-started', 'not-started', 'not-started']);
    expect(run.status().state).toBe('cancelled');
  });

  it('also stops a target that had its slot before the pause', () => {
    const rig = afterCanary(LATER);
    coordinatorOf(rig).report(rig.now, 'web1', rig.host('web1').state);
    expect(statesOf(coordinatorOf(rig))[1]).toBe('starting');
    rig.suspendedMs += 60_000;
    rig.pass(1_000);
    expect(startsOf(rig)).toEqual([1, 0, 0, 0]);
  });

  it('disregards the runs that job resume -overwrite has listed', () => {
    const rig = afterCanary(LATER);
    rig.disks.set('a', { ...(rig.disks.get('a') as SavedRun), overwrite: [LATER] });
    rig.restart();
    expect(rig.running).toEqual(['web2']);
  });

  it('lets a run succeed that has rebooted its coordinator as the last target', () => {
    const rig = new Rig(['a', 'web1'], { batch: 1 }, { reboot: true });
    rig.start('a', []);
    rig.finish('web1');
    rig.host('web1').latest = [LATER];
    const run = rig.restart();
    rig.finish('a');
    expect(run.status().state).toBe('succeeded');
  });

  it('is not sent during a long script, or by a run without a window or a drain', () => {
    const rolling = new Rig(webs(2), { batch: 1 });
    rolling.start('a', []);
    rolling.pass(120_000);
    const plain = new Rig(webs(2));
    plain.start();
    plain.restart();
    expect([rolling, plain].map((rig) => rig.host('web1').surveys)).toEqual([0, 0]);
  });
});

it('says that a run continues when its coordinator returns, and how to prevent that', () => {
  const { reason } = uncoordinatedRun(afterCanary(ID).inspect('b'));
  expect(reason).toMatch(/continues when that host returns.*job resume.*job cancel/);
});
