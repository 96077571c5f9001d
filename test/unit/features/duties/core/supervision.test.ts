import { describe, expect, it } from 'vitest';
import type { Verdict } from '../../../../../src/api/service.ts';
import type { Duty } from '../../../../../src/features/duties/core/duty.ts';
import type { DutyProgram } from '../../../../../src/features/duties/core/supervision.ts';
import { host, rule, Subject } from '../samples.ts';

const SECOND = 1_000;

const vip = (me: Subject) => me.duties.get('vip') as Duty;

function owner(more = {}): Subject {
  const me = new Subject([], { rules: [rule(more)] });
  me.sight = { verdictOf: () => 'passing' };
  expect(me.run(10 * SECOND).phase).toBe('owning');
  me.told.splice(0);
  return me;
}

function failThreeTimes(me: Subject, program: DutyProgram = 'acquired'): void {
  for (let run = 0; run < 3; run += 1) vip(me).supervision.record(program, 'exit status 1');
}

describe('a duty with checks', () => {
  const checks = ['web'];

  it.each<[Verdict | undefined, string]>([
    ['failing', "me is not eligible: its check 'web' is failing"],
    [undefined, "me is not eligible: its check 'web' has no result yet"],
  ])('is not claimed by the only candidate while the verdict is %s', (verdict, why) => {
    const me = new Subject([], { rules: [rule({ checks })] });
    expect(me.duties.tags.get('duties')).toBe('vip:0:kc');
    me.sight = { verdictOf: () => verdict };
    expect([me.run(60 * SECOND).phase, me.why, me.duties.take('vip')]).toEqual(['free', why, why]);
    me.sight = { verdictOf: () => 'warning' };
    expect(me.run(2 * SECOND).phase).toBe('owning');
  });

  it('is released when a check fails, but not when a reload discards its result', () => {
    const me = owner({ checks });
    me.sight = { verdictOf: () => undefined };
    expect(me.run(SECOND).phase).toBe('owning');
    me.sight = { verdictOf: () => 'failing' };
    expect(me.run(SECOND).told).toEqual(['lost vip']);
  });

  it('keeps its claim after a restart, and runs acquired only once the check passes', () => {
    const me = new Subject([host('a')], { rules: [rule({ checks })], held: { vip: 500 } });
    expect([me.run(5 * SECOND).phase, me.told]).toEqual(['claiming', []]);
    me.sight = { verdictOf: () => 'passing' };
    expect(me.run(SECOND).told).toEqual(['acquired vip']);
  });

  it('ignores unrelated checks, unless a candidate has no named checks and therefore considers them', () => {
    const me = owner({ checks });
    me.own = { health: 'failing' };
    me.members = [host('a', { duties: 'vip:1:k' })];
    expect(me.run(SECOND).phase).toBe('owning');
    me.members = [host('a')];
    expect(me.run(SECOND).phase).toBe('free');
  });
});

describe('an owner whose programs fail', () => {
  it.each(['acquired', 'verify'] as const)('hands over after three failures of %s', (program) => {
    const me = owner();
    me.members = [host('a')];
    for (const run of [1, 2, 3]) {
      expect([run, me.phase]).toEqual([run, 'owning']);
      if (program === 'verify') vip(me).supervision.record('acquired', undefined);
      vip(me).supervision.record(program, 'exit status 1');
      me.run(SECOND);
    }
    expect([me.told, me.duties.tags.get('duties')]).toEqual([['lost vip'], 'vip:0:b']);
    expect(me.why).toMatch(`backing off for 15s because '${program}' failed 3 times`);
    expect(me.duties.shortTags.has('duties')).toBe(false);
  });

  it('keeps the duty and reports the failure until another member is eligible', () => {
    const me = owner();
    me.members = [host('a', { duties: 'vip:0:c' }), host('b', { maint: 'on' })];
    failThreeTimes(me);
    expect([me.run(60 * SECOND).phase, me.duties.tags.get('duties')]).toEqual(['owning', 'vip:1:f']);
    me.members = [host('a')];
    expect(me.run(SECOND).phase).toBe('free');
  });

  it('stops backing off when no other candidate is left', () => {
    const me = owner();
    me.members = [host('a')];
    failThreeTimes(me);
    expect(me.run(SECOND).phase).toBe('free');
    me.members = [host('a', {}, { status: 'left' })];
    expect(me.run(2 * SECOND).phase).toBe('owning');
  });

  it('doubles its backoff up to five minutes, and starts again after ten minutes without a backoff', () => {
    const me = owner();
    me.members = [host('a')];
    const backOff = (ownedMs: number): number => {
      while (me.phase !== 'owning') me.run(SECOND);
      failThreeTimes(me.run(ownedMs));
      const start = me.run(SECOND).now;
      while (vip(me).supervision.ineligible !== undefined) me.run(SECOND);
      return (me.now - start) / SECOND;
    };
    expect([0, 0, 0, 0, 0, 0, 0, 600 * SECOND].map(backOff)).toEqual([15, 30, 60, 120, 240, 300, 300, 15]);
    expect(vip(me).supervision.report).toMatchObject({
      handovers: 8,
      programs: { acquired: { failures: 24, consecutiveFailures: 0, lastError: 'exit status 1' } },
    });
  });
});

describe('the end of a partition', () => {
  const rival = (more = {}) => host('a', { 'duty.vip': '7' }, more);

  it('makes the owner with the higher epoch run acquired again, after the other owner has released the duty', () => {
    const me = owner();
    me.members = [rival()];
    expect(me.run(5 * SECOND).told).toEqual([]);
    me.members = [host('a')];
    expect(me.run(5 * SECOND).told).toEqual(['acquired vip']);
  });

  it('has the same effect if the other owner releases the duty before it is seen alive', () => {
    const me = owner();
    me.members = [rival({ status: 'failed' })];
    expect(me.run(5 * SECOND).told).toEqual([]);
    me.members = [host('a')];
    expect(me.run(5 * SECOND).told).toEqual(['acquired vip']);
  });

  it('does not repeat acquired for a returning standby, or for a second owner that the count allows', () => {
    for (const [count, before] of [
      [1, host('a', {}, { status: 'failed' })],
      [2, rival()],
    ] as const) {
      const me = owner({ count });
      me.members = [before];
      me.run(SECOND).members = [host('a')];
      expect(me.run(5 * SECOND).told).toEqual([]);
    }
  });

  it.each([
    ['failed', { reason: 'lost' }],
    ['alive', { reason: 'handover', successor: 'a' }],
  ] as const)(
    'differs from a manual move: a higher epoch from a member that was %s gives %j',
    (status, loss) => {
      const me = owner();
      me.members = [host('a', {}, { status })];
      me.run(SECOND).members = [host('a', { 'duty.vip': '5000000000000' })];
      expect(vip(me.run(SECOND)).loss).toEqual(loss);
    },
  );
});
