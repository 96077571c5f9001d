import { describe, expect, it } from 'vitest';
import type { JobPlan } from '../../../../../../src/api/jobs.ts';
import {
  knownRecord,
  uncoordinatedRun,
} from '../../../../../../src/features/jobs/core/coordinator/resume.ts';
import { Rig, startsOf, statesOf, webs } from './rig.ts';

const nextRound = ({ plan }: Rig): JobPlan => ({ ...plan, request: { ...plan.request, round: 2 } });

/** Returns a rolling run whose coordinator `a` was lost while web2 was running. */
function abandoned(): Rig {
  const rig = new Rig(webs(5), { batch: 1, maxFailures: 1 });
  rig.start();
  rig.finish('web1');
  rig.coordinators.delete('a');
  return rig;
}

describe('a balancer that stops during a run', () => {
  const restartAfterSave = (rig: Rig): void => {
    rig.coordinators.get('a')?.flush();
    rig.settle();
    // A target with an older release does not return the balancers.
    rig.host('web1').peers = undefined;
    rig.restart();
  };

  it.each<[string, (rig: Rig) => unknown, string[]]>([
    ['is remembered after a restart', restartAfterSave, ['lb']],
    ['is remembered after a crash that precedes the save', (rig) => rig.restart(), ['lb']],
    ['is remembered after a resume on another member', (rig) => rig.resume('b'), ['lb']],
    ['is dropped in a new round', (rig) => rig.resume('b', { plan: nextRound(rig) }), []],
  ])('%s', (_title, replaceCoordinator, expected) => {
    const rig = new Rig(webs(3), { batch: 1 }, { drain: true });
    rig.balancers = ['lb'];
    rig.start();
    rig.balancers = [];
    replaceCoordinator(rig);
    rig.finish('web1');
    expect(rig.host('web2').peers?.balancers).toEqual(expected);
  });
});

describe('a restarted coordinator', () => {
  it('continues within the window, although it had not saved its progress', () => {
    const rig = abandoned();
    expect(statesOf(rig.restart())).toEqual(['succeeded', 'running', 'waiting', 'waiting', 'waiting']);
    rig.finish('web2');
    expect(startsOf(rig)).toEqual([1, 1, 1, 0, 0]);
  });

  it('does not report a started target as unreachable while it waits for the ledger', () => {
    const rig = abandoned();
    const saved = rig.disks.get('a')!;
    rig.disks.set('a', { ...saved, targets: saved.targets.with(1, { node: 'web2', state: 'unreachable' }) });
    for (const name of saved.run.witnesses) rig.host(name).isReachable = false;
    expect(statesOf(rig.restart())[1]).toBe('waiting');
  });

  it('reports unknown for a failed member of a run without a ledger', () => {
    const rig = new Rig(webs(1));
    rig.start();
    rig.setStatus('web1', 'failed');
    const run = rig.restart();
    rig.pass(20_000);
    expect(statesOf(run)).toEqual(['unknown']);
  });

  it('yields to a successor, whatever their names are', () => {
    const rig = abandoned();
    const successor = rig.resume('b');
    const restarted = rig.restart();
    expect(restarted.status()).toMatchObject({
      state: 'interrupted',
      reason: expect.stringContaining('b has resumed'),
    });
    rig.finish('web2');
    expect(statesOf(successor)).toEqual(['succeeded', 'succeeded', 'running', 'waiting', 'waiting']);
  });

  it('remembers a cancellation', () => {
    const rig = new Rig(webs(3), { batch: 1 });
    rig.start().cancel(0, false);
    rig.settle();
    const run = rig.restart();
    rig.finish('web1');
    expect([run.status().state, startsOf(rig)]).toEqual(['cancelled', [1, 0, 0]]);
  });
});

describe('resuming a run', () => {
  it('stops a coordinator that is still running', () => {
    const rig = new Rig(webs(3), { batch: 1 });
    const first = rig.start();
    rig.resume('b');
    rig.finish('web1');
    rig.pass(5_000);
    expect([first.status().state, rig.running]).toEqual(['interrupted', ['web2']]);
  });

  it('keeps the slot of an unreachable target that the ledger lists as started', () => {
    const rig = abandoned();
    for (const name of ['web2', 'web4']) rig.setStatus(name, 'failed');
    const run = rig.resume('b');
    rig.pass(20_000);
    expect(statesOf(run)).toEqual(['succeeded', 'unknown', 'not-started', 'unreachable', 'not-started']);
  });

  it('requires a majority of the witnesses, and changes nothing without it', () => {
    const rig = abandoned();
    for (const name of webs(3)) rig.setStatus(name, 'failed');
    expect(() => rig.resume('b')).toThrow(/missing: web1, web2, web3.*-force/);
    expect(rig.host('web4').term?.coordinator).toBe('a');
  });

  it('continues without the witnesses and the silent targets if forced', () => {
    const rig = abandoned();
    for (const name of webs(3)) rig.setStatus(name, 'failed');
    const run = rig.resume('b', { force: true });
    rig.pass(20_000);
    expect(statesOf(run)).toEqual(['succeeded', 'unknown', 'unknown', 'running', 'waiting']);
  });

  it('keeps the slot of a silent target that the forced run itself has started', () => {
    const rig = abandoned();
    rig.resume('b', { force: true });
    rig.finish('web2');
    rig.setStatus('web3', 'failed');
    rig.pass(20_000);
    expect(startsOf(rig)).toEqual([1, 1, 1, 0, 0]);
  });

  it('starts a new round with one canary, although a target has succeeded in the earlier round', () => {
    const rig = new Rig(webs(3), { batch: 2 });
    rig.start();
    rig.finish('web1');
    for (const name of ['web2', 'web3']) rig.finish(name, { state: 'failed' });
    rig.resume('b', { plan: nextRound(rig) });
    expect(rig.running).toEqual(['web2']);
  });

  it('starts no new target in a new round while the earlier failures exceed -max-failures', () => {
    const rig = new Rig(webs(3), { batch: 1, maxFailures: 1 });
    rig.setStatus('web1', 'failed');
    rig.start();
    for (const name of ['web2', 'web3']) rig.finish(name, { state: 'failed' });
    rig.setStatus('web1', 'alive');
    rig.resume('b', { plan: nextRound(rig) });
    expect(rig.running).toEqual(['web2']);
  });

  it('reaches a host that was down, and repeats a failure only in a new round', () => {
    const rig = new Rig(webs(3));
    rig.setStatus('web3', 'failed');
    rig.start();
    rig.finish('web1');
    rig.finish('web2', { state: 'failed' });
    rig.setStatus('web3', 'alive');
    const second = rig.resume('b');
    rig.finish('web3');
    expect([statesOf(second), startsOf(rig)]).toEqual([
      ['succeeded', 'failed', 'succeeded'],
      [1, 1, 1],
    ]);
    const third = rig.resume('b', { plan: nextRound(rig) });
    rig.finish('web2');
    expect([third.status().state, startsOf(rig)]).toEqual(['succeeded', [1, 2, 1]]);
  });

  it('keeps the failure of a target that cannot be repeated, and continues only with a larger budget', () => {
    const rig = new Rig(webs(5), { batch: 1, maxFailures: 0 });
    rig.start();
    rig.finish('web1', { state: 'failed' });
    rig.setStatus('web1', 'failed');
    const run = rig.resume('b', { plan: nextRound(rig) });
    expect(run.status().targets.slice(0, 2)).toMatchObject([
      { state: 'failed', reason: expect.stringContaining('not repeated') },
      { state: 'not-started', reason: expect.stringContaining('-max-failures is 0') },
    ]);
    rig.resume('b', { plan: { ...nextRound(rig), rollout: { ...rig.plan.rollout, maxFailures: 1 } } });
    expect(rig.running).toEqual(['web2']);
  });

  it.each(['b', 'web2'])('retries the failed canary before any other target if %s coordinates', (self) => {
    const rig = new Rig(webs(3), { batch: 1, maxFailures: 0 });
    rig.setStatus('web1', 'failed');
    rig.start();
    rig.finish('web2', { state: 'failed' });
    rig.setStatus('web1', 'alive');
    rig.resume(self, { plan: nextRound(rig) });
    expect(rig.running).toEqual(['web2']);
    rig.finish('web2');
    expect(rig.running).toEqual(['web1']);
  });

  it.each([
    ['unreachable', true],
    ['unknown', false],
  ])('reports a host that is still down as %s if the last result is known: %s', (state, isKnown) => {
    const rig = new Rig(webs(2));
    rig.setStatus('web2', 'failed');
    const first = rig.start();
    rig.finish('web1');
    const run = rig.resume('b', { previous: isKnown ? first.snapshot() : undefined });
    rig.pass(20_000);
    expect(statesOf(run)).toEqual(['succeeded', state]);
  });

  it('keeps the earlier failure of a target that refuses the retry', () => {
    const rig = new Rig(webs(1));
    rig.start();
    rig.finish('web1', { state: 'failed' });
    const run = rig.resume('b', { plan: nextRound(rig) });
    rig.finish('web1', { state: 'refused' });
    expect(statesOf(run)).toEqual(['failed']);
  });

  it('starts a target that was unknown if it answers that it has never received the job', () => {
    const rig = new Rig(webs(1));
    rig.host('web1').nextStart = 'delay';
    const first = rig.start();
    rig.pass(120_000);
    expect(statesOf(first)).toEqual(['unknown']);
    rig.host('web1').isReachable = true;
    expect(statesOf(rig.resume('b', { previous: first.view() }))).toEqual(['running']);
  });

  it('starts no further target if the run is taken over to cancel it', () => {
    const rig = abandoned();
    const run = rig.resume('b', { cancel: 'stop' });
    rig.finish('web2');
    expect([run.status().state, startsOf(rig)]).toEqual(['cancelled', [1, 1, 0, 0, 0]]);
  });

  it.each([
    ['alive', 'unreachable'],
    ['failed', 'unknown'],
  ] as const)(
    'if the only started target of a cancelled run is %s, a host that is still down is %s',
    (status, state) => {
      const rig = new Rig(webs(2));
      rig.setStatus('web2', 'failed');
      const first = rig.start();
      first.cancel(rig.now, false);
      rig.finish('web1');
      rig.setStatus('web1', status);
      const run = rig.resume('b', { previous: first.snapshot() });
      rig.pass(20_000);
      expect(statesOf(run)).toEqual(['succeeded', state]);
    },
  );

  it('refuses other arguments', () => {
    const rig = abandoned();
    const { plan } = rig;
    expect(() => rig.resume('b', { plan: { ...plan, request: { ...plan.request, args: ['x'] } } })).toThrow(
      'cannot change',
    );
  });

  it('does not take the missing ledger of replacement witnesses as proof that a target has not started', () => {
    const rig = new Rig(webs(5), { batch: 1 });
    rig.start();
    rig.finish('web1');
    rig.coordinators.delete('a');
    for (const name of ['web1', 'web2', 'web3']) rig.setStatus(name, 'failed');
    const forced = rig.resume('b', { force: true }).snapshot();
    rig.coordinators.delete('b');
    // The forced coordinator is lost before its first ledger arrives.
    for (const name of forced.run.witnesses) rig.host(name).ledger = undefined;
    const run = rig.resume('a');
    rig.pass(20_000);
    expect(statesOf(run).slice(0, 2)).toEqual(['unknown', 'unknown']);
  });

  it('keeps the later round of a concurrent resume', () => {
    const rig = abandoned();
    rig.resume('b', { plan: nextRound(rig) });
    expect(rig.resume('a').status().plan.request.round).toBe(2);
  });

  it('is refused if the member has resumed the run since the inspection, so that no term is used twice', () => {
    const ownTerm = { epoch: 2, coordinator: 'b' };
    expect(() => abandoned().resume('b', { ownTerm })).toThrow('in the meantime');
  });

  it('does not repeat a job whose success the target has lost in a crash', () => {
    const rig = new Rig(webs(2));
    const first = rig.start();
    rig.finish('web1');
    rig.finish('web2', { state: 'failed' });
    rig.host('web1').change({ state: 'unknown' });
    const run = rig.resume('b', { plan: nextRound(rig), previous: first.view() });
    expect(statesOf(run)).toEqual(['succeeded', 'running']);
    expect(startsOf(rig)).toEqual([1, 2]);
  });
});

describe('the assumed state of a silent target in round 2', () => {
  it.each([
    [{ state: 'succeeded', round: 1 }, 'running', 'succeeded'],
    [{ state: 'failed', round: 2 }, 'running', 'failed'],
    [{ state: 'failed', round: 1 }, 'running', 'running'],
    [{ state: 'unknown' }, 'waiting', 'unknown'],
    [{ state: 'refused' }, 'waiting', 'starting'],
    [{ state: 'not-started' }, 'waiting', 'starting'],
  ] as const)('with the record %j and %s in an incomplete ledger is %s', (own, entry, state) => {
    expect(knownRecord({ node: 'web1', ...own }, entry, 2, true).state).toBe(state);
  });
});

describe('the status of a run without a coordinator', () => {
  it('is assembled from the targets and the ledger', () => {
    const rig = abandoned();
    for (const name of ['web2', 'web3']) rig.setStatus(name, 'failed');
    const { state, targets } = uncoordinatedRun(rig.inspect('b'));
    expect([state, ...targets.map((target) => target.state)].join(' ')).toBe(
      'interrupted succeeded unknown waiting waiting waiting',
    );
  });

  const statusFrom = (rig: Rig): string => {
    const { state, targets } = uncoordinatedRun(rig.inspect('b'));
    return [state, ...targets.map((target) => target.state)].join(' ');
  };

  it.each([
    [['web1'], 'interrupted succeeded running waiting waiting waiting'],
    [['web3', 'web4', 'web5'], 'interrupted succeeded running unknown unknown unknown'],
  ])('while %j do not answer is: %s', (silent, status) => {
    const rig = abandoned();
    for (const name of silent) rig.host(name).isReachable = false;
    expect(statusFrom(rig)).toBe(status);
  });

  it.each([
    ['succeeded', 'succeeded succeeded succeeded'],
    ['failed', 'failed unknown failed'],
  ] as const)('uses the summary if the last target has %s and the first is down', (state, status) => {
    const rig = new Rig(webs(2));
    rig.start();
    rig.finish('web1');
    rig.finish('web2', { state });
    rig.pass(1_000);
    rig.setStatus('web1', 'failed');
    expect(statusFrom(rig)).toBe(status);
  });

  it('is succeeded if all targets have succeeded after the coordinator was lost', () => {
    const rig = new Rig(webs(2));
    rig.start();
    rig.coordinators.delete('a');
    for (const name of webs(2)) rig.finish(name);
    expect(statusFrom(rig)).toBe('succeeded succeeded succeeded');
  });
});
