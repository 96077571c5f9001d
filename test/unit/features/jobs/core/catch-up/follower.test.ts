import { expect, it } from 'vitest';
import type { CurrentRun } from '../../../../../../src/api/current-run.ts';
import { CodedError } from '../../../../../../src/base/errors.ts';
import { seededRandom } from '../../../../../../src/base/random.ts';
import { Follower } from '../../../../../../src/features/jobs/core/catch-up/follower.ts';
import type { Settled } from '../../../../../../src/features/jobs/core/link.ts';
import { idOf, planOf } from './plans.ts';

const runOf = (order: number): CurrentRun => ({ id: idOf(order), order, args: [`v${order}`] });

/** A host that follows the jobs in `current`, and whose attempts end at once. */
class Host {
  now = 0;
  hasSettings = true;
  isHeld = true;
  refusal: CodedError | undefined;
  readonly starts: [job: string, at: number][] = [];
  readonly follower: Follower;
  #pending: Settled<string> | undefined;

  constructor(current: Record<string, CurrentRun>, isBooting = true) {
    const parts = {
      random: seededRandom(1),
      jobs: () => Object.keys(current),
      hasSettings: () => this.hasSettings,
      currentRun: (job: string) => current[job],
      mayBeDeploying: () => false,
      isBusy: () => false,
      startAttempt: (job: string, _run: CurrentRun, settled: Settled<string>) => {
        this.starts.push([job, this.now]);
        this.#pending = settled;
      },
      isKeptOut: () => this.isHeld,
      endHold: () => {
        this.isHeld = false;
      },
      save() {},
    };
    this.follower = new Follower(parts, new Map([['deploy', runOf(1)]]), isBooting);
  }

  pass(ms: number): void {
    for (const end = this.now + ms; this.now < end; this.now += 100) {
      this.follower.tick(this.now);
      this.#pending?.(this.now, this.refusal ?? 'attempt');
      this.#pending = undefined;
    }
  }

  /** Returns true if the host stays in maintenance. */
  succeed(job: string, order: number): boolean {
    const plan = planOf(`v${order}`, { order, repeats: idOf(order) });
    return this.follower.runEnds(this.now, { ...plan, request: { ...plan.request, job } });
  }
}

it('holds a host that has missed nothing until it has the settings and its checks have settled', () => {
  const host = new Host({ deploy: runOf(1) });
  host.pass(1_000);
  expect(host.isHeld).toBe(true);
  host.hasSettings = false;
  host.follower.checksSettled(host.now);
  expect(host.isHeld).toBe(true);
  host.hasSettings = true;
  host.pass(100);
  expect([host.isHeld, host.starts, host.follower.nextDeadline()]).toEqual([false, [], Infinity]);
});

it('keeps a host that has missed two jobs out until both have succeeded', () => {
  const host = new Host({ deploy: runOf(2), assets: runOf(3) });
  host.pass(100);
  expect(host.succeed('deploy', 2)).toBe(true);
  host.pass(100);
  expect(host.starts.map(([job]) => job)).toEqual(['deploy', 'assets']);
  expect(host.succeed('assets', 3)).toBe(false);
});

it('keeps a host out if a newer run has become current during its attempt', () => {
  expect(new Host({ deploy: runOf(3) }, false).succeed('deploy', 2)).toBe(true);
});

it.each([true, false])('after a run that gives up, holds a host only if it has booted: %s', (isBooting) => {
  expect(new Host({ deploy: runOf(2) }, isBooting).follower.runEnds(0, undefined)).toBe(isBooting);
});

it('does not hold a booted host again after an operator has returned it to service', () => {
  const host = new Host({ deploy: runOf(2) });
  host.isHeld = false;
  host.pass(100);
  expect(host.follower.runEnds(host.now, undefined)).toBe(false);
});

it('retries with a backoff, and tries a new current run at once', () => {
  const current = { deploy: runOf(2) };
  const host = new Host(current);
  host.pass(20_000);
  expect(host.follower.differenceIn('deploy')).toMatchObject({ kind: 'missed', failures: 3 });
  current.deploy = runOf(3);
  host.pass(100);
  expect(host.starts.map(([, at]) => at)).toEqual([0, 5_100, 15_200, 20_000]);
});

it('does not count the wait for another run as a failure', () => {
  const host = new Host({ deploy: runOf(2) });
  host.refusal = new CodedError('ERR_JOB_BUSY', 'busy');
  host.pass(30_000);
  expect(host.starts.length).toBeGreaterThan(9);
  expect(host.follower.differenceIn('deploy')).toMatchObject({ failures: 0 });
});

it('keeps a later release that is not current, and reports it until a run covers all hosts', () => {
  const current = { deploy: runOf(1) };
  const host = new Host(current);
  expect(host.succeed('deploy', 2)).toBe(false);
  host.pass(1_000);
  expect([host.starts, host.follower.differenceIn('deploy')]).toEqual([[], { kind: 'other-arguments' }]);
  current.deploy = runOf(2);
  expect(host.follower.differenceIn('deploy')).toBeUndefined();
});

it('repeats several jobs in the order of their runs, also if it has to wait for its turn', () => {
  const host = new Host({ deploy: runOf(3), migrate: runOf(2) });
  host.refusal = new CodedError('ERR_JOB_BUSY', 'busy');
  host.pass(30_000);
  expect(new Set(host.starts.map(([job]) => job))).toEqual(new Set(['migrate']));
});

it('lets a later run overtake one that keeps failing, and repeats it afterwards', () => {
  const host = new Host({ deploy: runOf(3), migrate: runOf(2) });
  host.pass(15_400);
  expect(host.starts.map(([job]) => job)).toEqual(['migrate', 'migrate', 'migrate', 'deploy']);
  expect(host.succeed('deploy', 3)).toBe(true);
  expect(host.succeed('migrate', 2)).toBe(true);
  host.pass(100);
  expect(host.starts.slice(4).map(([job]) => job)).toEqual(['deploy']);
  expect(host.succeed('deploy', 3)).toBe(false);
});

it("repeats another host's lone run although its own trial is later", () => {
  const host = new Host({ deploy: runOf(2) });
  host.succeed('deploy', 5);
  host.follower.adopts('deploy', runOf(2));
  expect(host.follower.differenceIn('deploy')).toMatchObject({ kind: 'missed' });
});
