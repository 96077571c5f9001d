import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { bytesOfText, NO_BYTES } from '../../../../src/base/bytes.ts';
import type { DutySpec } from '../../../../src/features/duties/config.ts';
import { Duties } from '../../../../src/features/duties/core/duties.ts';
import type { Duty } from '../../../../src/features/duties/core/duty.ts';
import { DutyPrograms, type DutyRunner } from '../../../../src/features/duties/programs.ts';
import type { ProgramResult } from '../../../../src/system/programs/running-program.ts';
import { plainOutcome } from '../../../../src/system/scripts/outcome.ts';
import type { NamedProgram } from '../../../../src/system/scripts/spec.ts';
import { sleep } from '../../../../src/system/timers.ts';
import { clusterFacts } from '../../../support/member.ts';
import { FAKE_CLOCK, host, rule } from './samples.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const program = (name: string) =>
  ({ name, command: [], shown: name, fingerprint: name }) as unknown as NamedProgram;
const VERIFIED = { program: program('run'), verify: { program: program('verify'), intervalMs: 1_000 } };
const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** A node that owned `vip` before a restart, and one other candidate that is not eligible. */
function rig(spec: Omit<DutySpec, 'rule'>) {
  const state = { spec, failing: [] as string[], output: '', probeMs: 0 };
  const runs: string[] = [];
  const recorded: unknown[] = [];
  const environments: Record<string, string>[] = [];
  const begin = ({ name }: NamedProgram, about: ReadonlyMap<string, string>): boolean => {
    runs.push(`${name} ${about.get('SERF_EVENT')}`);
    environments.push(Object.fromEntries(about));
    return !state.failing.includes(name);
  };
  const handlers: DutyRunner = {
    begin: (one, { about }) => ({
      done: Promise.resolve(plainOutcome(begin(one, about), 'exit status 1')),
      stop() {},
    }),
    async runQuietly(one, about, signal) {
      const exit = { type: 'code', code: begin(one, about) ? 0 : 1 };
      if (state.probeMs > 0) await sleep(state.probeMs, { signal });
      if (signal.aborted) runs.push('interrupted');
      return { exit, why: 'finished', output: bytesOfText(state.output), errors: NO_BYTES } as ProgramResult;
    },
    history: { note: ({ about }) => void recorded.push(about) },
  };
  const rules = [rule({ hasRank: spec.rank !== undefined })];
  const duties = new Duties(performance.now(), rules, { held: new Map([['vip', 500]]), seen: [] });
  const duty = duties.get('vip') as Duty;
  const localMember = () => host('me', Object.fromEntries(duties.tags));
  const members = () => [
    localMember(),
    host('a', { duties: 'vip:0:c' }, { addr: Uint8Array.of(10, 0, 0, 2) }),
    host('b', { duties: 'other' }),
    host('c', {}, { status: 'failed' }),
  ];
  const evaluate = (): void => {
    duties.evaluate(performance.now(), { self: 'me', wall: Date.now(), ...clusterFacts(members()) });
    programs.wake();
  };
  const programs: DutyPrograms = new DutyPrograms({
    clock: FAKE_CLOCK,
    duty,
    handlers,
    evaluate,
    spec: () => state.spec,
    cluster: { localMember, members },
    leaseMs: () => 2_000,
    send() {},
    log() {},
  });
  setInterval(evaluate, 1_000);
  setTimeout(evaluate, 0);
  return { state, runs, recorded, environments, duty, programs };
}

describe('verify', () => {
  it('runs periodically after acquired, and only its failures are recorded and repeat acquired', async () => {
    const { state, runs, recorded, environments, duty } = rig(VERIFIED);
    await pass(3_500);
    expect(runs.splice(0)).toEqual(['run duty-acquired', 'verify duty-verify', 'verify duty-verify']);
    expect(environments.at(-1)).toMatchObject({
      REEVE_DUTY_EPOCH: '500',
      REEVE_DUTY_LEASE_MS: '2000',
      REEVE_DUTY_CANDIDATES: '10.0.0.2',
      REEVE_DUTY_REASON: '',
    });
    Object.assign(state, { failing: ['verify'], output: 'no address\n' });
    await pass(1_000);
    expect([runs, recorded]).toEqual([['verify duty-verify', 'run duty-acquired'], ['duty-verify']]);
    expect(duty.supervision.report).toMatchObject({
      isFailing: true,
      programs: { verify: { failures: 1, lastError: 'exit status 1: no address' } },
    });
    state.spec = { program: VERIFIED.program };
    await pass(1_000);
    expect(duty.supervision.isFailing).toBe(false);
  });

  it('does not run while acquired is failing', async () => {
    const { state, runs, duty } = rig(VERIFIED);
    state.failing = ['run'];
    await pass(10_000);
    expect(runs).toEqual(Array(4).fill('run duty-acquired'));
    expect([duty.phase, duty.supervision.isFailing]).toEqual(['owning', true]);
  });

  it('is interrupted before lost runs, which does not count as a failure', async () => {
    const { state, runs, environments, duty, programs } = rig(VERIFIED);
    Object.assign(state, { failing: ['verify'], probeMs: 60_000 });
    await pass(5_000);
    duty.retire('the agent is stopping');
    programs.wake();
    await pass(0);
    expect(runs).toEqual(['run duty-acquired', 'verify duty-verify', 'interrupted', 'run duty-lost']);
    expect(environments.at(-1)).toMatchObject({ REEVE_DUTY_REASON: 'handover', REEVE_DUTY_SUCCESSOR: '' });
    expect(duty.supervision.report.programs.verify.failures).toBe(0);
  });

  it('runs at once on request', async () => {
    const { runs, programs } = rig(VERIFIED);
    await pass(1_100);
    await programs.verifyNow();
    expect(runs).toEqual(['run duty-acquired', 'verify duty-verify']);
  });

  it('sets no timer on request if the duty has no such program', async () => {
    const { programs } = rig({ program: program('run') });
    await pass(1_100);
    const timers = vi.getTimerCount();
    await programs.verifyNow();
    expect(vi.getTimerCount()).toBe(timers);
  });
});

it.each([
  [[], '12\n', 'run duty-acquired', ''],
  [['rank'], 'no data\nmore\n', 'run duty-lost', 'exit status 1: no data'],
  [[], 'twelve', 'run duty-lost', "the command must print a number, but printed 'twelve'"],
])('a restored claim is checked by rank (failing: %j, output: %j)', async (failing, output, next, error) => {
  const { state, runs, duty } = rig({ program: program('run'), rank: program('rank') });
  Object.assign(state, { failing, output });
  await pass(2_000);
  expect([runs, duty.supervision.report.programs.rank.lastError]).toEqual([['rank duty-rank', next], error]);
});

it("an additional program runs after the recipe's program, and receives lost even if that program fails", async () => {
  const { state, runs, duty, programs } = rig({
    program: program('recipe'),
    additionalProgram: program('own'),
  });
  await pass(1_000);
  state.failing = ['recipe'];
  duty.retire('the agent is stopping');
  programs.wake();
  await pass(0);
  expect(runs).toEqual(['recipe duty-acquired', 'own duty-acquired', 'recipe duty-lost', 'own duty-lost']);
});

it.each([
  ['10.0.0.2/32 eth0', ['old duty-lost', 'new duty-acquired']],
  ['10.0.0.1/32 eth1', ['old duty-lost', 'new duty-acquired']],
  ['10.0.0.1/32 eth0', []],
])(
  'releases a virtual IP only if a reload changes its place, and keeps the duty: %s',
  async (words, expected) => {
    const address = (name, args) => ({
      program: { ...program(name), command: ['address.sh', ...args.split(' ')] },
    });
    const { state, runs, duty } = rig(address('old', '10.0.0.1/32 eth0'));
    await pass(3_000);
    state.spec = address('new', words);
    await pass(3_000);
    expect([runs, duty.epoch]).toEqual([['old duty-acquired', ...expected], 500]);
  },
);
