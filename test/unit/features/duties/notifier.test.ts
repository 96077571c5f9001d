import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Duty } from '../../../../src/features/duties/core/duty.ts';
import { DutyNotifier } from '../../../../src/features/duties/notifier.ts';
import { dutyWork } from '../../../../src/features/duties/program-input.ts';
import type { NamedHandlerSpec } from '../../../../src/handlers/config/named-handler.ts';
import type { ProgramWork } from '../../../../src/system/scripts/handler-run.ts';
import { plainOutcome, type RunOutcome } from '../../../../src/system/scripts/outcome.ts';
import { deferred } from '../../agent/fakes.ts';
import { FAKE_CLOCK, host, rule, Subject } from './samples.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A duty with a program whose runs end when the test says so. */
function rig(duty = new Duty(rule(), 0)) {
  const runs: {
    work: ProgramWork;
    end: (ok: boolean, stderr?: string) => Promise<void>;
    stopped: number[];
  }[] = [];
  const log: string[] = [];
  const program = { command: [] as string[], stopGraceMs: 5_000 };
  const self = host('me', {}, { addr: Uint8Array.of(127, 0, 0, 1) });
  const teller: DutyNotifier = new DutyNotifier({
    clock: FAKE_CLOCK,
    duty,
    work: (transition) => dutyWork({ name: 'vip', transition, epoch: duty.epoch, self }),
    leaseMs: () => 0,
    logError: (text) => log.push(`ERR ${text}`),
    handlers: {
      begin(_spec, work) {
        const { promise, resolve } = deferred<RunOutcome>();
        const stopped: number[] = [];
        const end = async (ok: boolean, stderr = ''): Promise<void> => {
          resolve({
            ...plainOutcome(ok, ok ? 'exit status 0' : 'exit status 1'),
            errors: Buffer.from(stderr),
          });
          await vi.advanceTimersByTimeAsync(0);
        };
        runs.push({ work, end, stopped });
        return { done: promise, stop: (graceMs) => void stopped.push(graceMs) };
      },
    },
    programs: () => [{ ...program } as NamedHandlerSpec],
    evaluate: () => teller.wake(),
  });
  const said = () => runs.map(({ work }) => work.subject);
  return { duty, teller, runs, log, said, program };
}

/** A duty that its node owns, as the program has not heard yet. */
function owned(): Duty {
  const me = new Subject([host('a')], { held: { vip: 500 } });
  me.now = 1_000;
  me.look({ isHeard: false });
  me.now = 2_000;
  me.look({ isHeard: false });
  return me.duties.get('vip') as Duty;
}

describe('the program of a duty', () => {
  it('is not needed to free a duty that is given up before acquired has begun', async () => {
    const { duty, teller, runs } = rig();
    teller.wake();
    await runs[0]?.end(true);
    duty.enter('owning', 7);
    duty.giveUp('this node is in maintenance');
    expect([duty.phase, duty.pendingTransition]).toEqual(['free', undefined]);
  });

  it('is notified at startup that it does not own the duty, with the details it needs', async () => {
    const { duty, teller, runs } = rig();
    teller.wake();
    expect(Object.fromEntries(runs[0]?.work.about ?? [])).toMatchObject({
      SERF_EVENT: 'duty-lost',
      REEVE_DUTY: 'vip',
      REEVE_DUTY_EPOCH: '',
      REEVE_SELF_ADDR: '127.0.0.1',
    });
    expect(Buffer.from(runs[0]?.work.input ?? []).toString()).toBe('me\t127.0.0.1\t\tduties=vip\n');
    await runs[0]?.end(true);
    expect(duty.pendingTransition).toBeUndefined();
    teller.wake();
    expect(runs).toHaveLength(1);
  });

  it.each([
    ['details\nWarning: cannot announce\n', ["ERR Duty 'vip': cannot announce"]],
    ['details\n', []],
  ])('succeeds with the stderr %j, of which only a warning is logged', async (stderr, logged) => {
    const { duty, teller, runs, log } = rig(owned());
    teller.wake();
    await runs[0]?.end(true, stderr);
    expect(log).toEqual(logged);
    expect(duty.pendingTransition).toBeUndefined();
  });

  it('is retried after a backoff when it fails to acquire, while this node owns the duty', async () => {
    const { duty, teller, runs, said } = rig(owned());
    teller.wake();
    await runs[0]?.end(false);
    expect(runs).toHaveLength(1);
    await vi.advanceTimersByTimeAsync(1_000);
    await runs[1]?.end(false);
    await vi.advanceTimersByTimeAsync(1_999);
    expect(runs).toHaveLength(2);
    await vi.advanceTimersByTimeAsync(1);
    await runs[2]?.end(true);
    expect(said()).toEqual(['duty-acquired', 'duty-acquired', 'duty-acquired']);
    expect(duty.pendingTransition).toBeUndefined();
  });

  it('is notified of a loss at once while it is acquiring or waiting to retry', async () => {
    const first = rig(owned());
    first.teller.wake();
    first.duty.retire('the agent is stopping');
    first.teller.wake();
    expect(first.runs[0]?.stopped).toEqual([5_000]);
    await first.runs[0]?.end(false);
    expect(first.said()).toEqual(['duty-acquired', 'duty-lost']);

    const second = rig(owned());
    second.teller.wake();
    await second.runs[0]?.end(false);
    second.duty.retire('the agent is stopping');
    second.teller.wake();
    await vi.advanceTimersByTimeAsync(0);
    expect(second.said()).toEqual(['duty-acquired', 'duty-lost']);
  });

  it('does not hold the duty indefinitely when the loss notification fails, and an error is reported', async () => {
    const { duty, teller, runs, log } = rig(owned());
    duty.retire('the agent is stopping');
    teller.wake();
    for (const run of [0, 1, 2]) {
      expect(duty.phase).toBe('releasing');
      await runs[run]?.end(false);
      await vi.advanceTimersByTimeAsync(5_000);
    }
    expect([duty.phase, runs.length]).toEqual(['free', 3]);
    expect(log).toEqual([
      "ERR Duty 'vip': the 'lost' notification failed 3 times; work started for the duty may still be running on this node",
    ]);
  });

  it('is not awaited when the agent must exit', async () => {
    const { teller, runs } = rig();
    teller.wake();
    teller.abandon();
    expect(runs[0]?.stopped).toEqual([500]);
    await runs[0]?.end(false);
    await vi.advanceTimersByTimeAsync(60_000);
    expect(runs).toHaveLength(1);
  });
});

describe('a virtual IP that a reload changes', () => {
  async function acquired() {
    const parts = rig(owned());
    parts.program.command = ['address.sh', '10.0.0.1/32'];
    parts.teller.wake();
    await parts.runs[0].end(true);
    const change = (): void => {
      parts.program.command = ['address.sh', '10.0.0.2/32'];
      parts.duty.repeatAcquired();
      parts.teller.wake();
    };
    return { ...parts, change };
  }

  it.each([true, false])('is replaced, with an error unless its release succeeds (%s)', async (ok) => {
    const { change, runs, said, log } = await acquired();
    change();
    await runs[1].end(ok);
    expect(said()).toEqual(['duty-acquired', 'duty-lost', 'duty-acquired']);
    expect(log).toEqual(ok ? [] : [expect.stringContaining('10.0.0.1/32')]);
  });

  it.each(['the duty is lost', 'the agent exits'])(
    'is not replaced if %s during its release',
    async (cause) => {
      const { change, runs, said, duty, teller } = await acquired();
      change();
      if (cause === 'the agent exits') teller.abandon();
      else duty.retire('the agent is stopping');
      await runs[1].end(true);
      expect([said().lastIndexOf('duty-acquired'), teller.hasOldAddress]).toEqual([0, false]);
      expect(runs[1].stopped).toHaveLength(cause === 'the agent exits' ? 1 : 0);
    },
  );

  it.each([true, false])('is forgotten only if an earlier release has succeeded (%s)', async (ok) => {
    const { program, runs, duty, teller } = await acquired();
    duty.retire('the agent is stopping');
    teller.wake();
    await runs[1].end(ok);
    program.command = [];
    expect(teller.hasOldAddress).toBe(!ok);
  });
});
