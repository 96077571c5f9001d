import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Duties } from '../../../../src/features/duties/core/duties.ts';
import { LeaseDriver } from '../../../../src/features/duties/lease-driver.ts';
import type { DutyPrograms } from '../../../../src/features/duties/programs.ts';
import { DutyRestart } from '../../../../src/features/duties/restart.ts';
import { clusterFacts } from '../../../support/member.ts';
import { FAKE_CLOCK as clock, host, rule } from './samples.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

describe('the preparation of a restart', () => {
  it('passes the extended lease to verify just after a reload has removed the lease', async () => {
    const leases = new Map([['vip', { claim: 0, heldForMs: 5_000 }]]);
    const saved = { held: new Map([['vip', 500]]), seen: [], leases };
    const duties = new Duties(clock.now(), [rule({ leaseMs: 2_000 })], saved);
    const evaluate = (): void => {
      duties.evaluate(driver.now(), { ...clusterFacts([host('me')]), self: 'me', wall: Date.now() });
      driver.schedule();
    };
    const parts = { clock, duties, evaluate, logError: vi.fn() };
    const driver = new LeaseDriver({ ...parts, signal: new AbortController().signal });
    evaluate();
    duties.configure(clock.now(), [rule({ leaseMs: 0 })]);
    evaluate();

    const verifiedLeasesMs: (number | undefined)[] = [];
    const verifyNow = async (): Promise<void> =>
      void verifiedLeasesMs.push(duties.leases.get('vip')?.heldLengthMs(clock.now()));
    const programs = { isNotifying: false, verifyNow } as DutyPrograms;
    const restart = new DutyRestart({ ...parts, leases: driver, programsOf: () => programs });
    const prepared = restart.prepare(['vip']);
    await vi.advanceTimersByTimeAsync(2_000);
    await prepared;

    expect(verifiedLeasesMs).toHaveLength(1);
    expect(verifiedLeasesMs[0]).toBeGreaterThan(2_000);
  });
});
