import { describe, expect, it } from 'vitest';
import { Rig, statesOf, webs } from './rig.ts';

describe('a coordinator with a bad disk', () => {
  it.each(['start', 'restart'] as const)('sends nothing after a %s until its term is saved', (how) => {
    const rig = new Rig(webs(2), { batch: 1 });
    if (how === 'restart') rig.start();
    const [sent, writes] = [rig.sent, [] as (() => void)[]];
    rig.stalledWrites = writes;
    rig[how]();
    rig.pass(5_000);
    expect(rig.sent).toBe(sent);
    for (const write of writes) write();
    expect(rig.sent).toBeGreaterThan(sent);
  });

  it('does not start a run that it cannot save', () => {
    const rig = new Rig(webs(2));
    rig.isDiskFull = true;
    expect([rig.start().status().state, rig.sent]).toEqual(['interrupted', 0]);
  });

  it('learns of its unsaved cancellation from the members after a crash', () => {
    const rig = new Rig(webs(3), { batch: 1 });
    const first = rig.start();
    rig.isDiskFull = true;
    first.cancel(rig.now, false);
    rig.settle();
    const second = rig.restart();
    rig.finish('web1');
    expect([second.status().state, statesOf(second)]).toEqual([
      'cancelled',
      ['succeeded', 'not-started', 'not-started'],
    ]);
  });

  it('does not start a target after a crash if the unsaved end of the run has reported it as unreachable', () => {
    const rig = new Rig(webs(2));
    rig.setStatus('web2', 'failed');
    rig.start();
    rig.isDiskFull = true;
    rig.finish('web1');
    rig.pass(1_000);
    rig.setStatus('web2', 'alive');
    expect([rig.restart().status().state, rig.host('web2').starts]).toEqual(['failed', 0]);
  });

  it('repeats an abort while the target is still draining', () => {
    const rig = new Rig(webs(1), {}, { drain: true });
    const run = rig.start();
    rig.finish('web1', { state: 'draining' });
    run.cancel(rig.now, false);
    rig.pass(2_500);
    expect(rig.host('web1').aborts).toEqual([false, false]);
  });
});

it.each(['succeeded', 'failed'] as const)(
  'a coordinator saves its progress, and finishes after saving that the run has %s',
  (state) => {
    const rig = new Rig(webs(2));
    const run = rig.start();
    const { version } = run;
    rig.finish('web1');
    expect(run.version).toBeGreaterThan(version);
    rig.pass(5_000);
    expect(rig.disks.get('a')?.targets[0]?.state).toBe('succeeded');
    rig.finish('web2', { state });
    rig.pass(1_000);
    expect([rig.disks.get('a')?.state, run.isFinished]).toEqual([state, true]);
  },
);
