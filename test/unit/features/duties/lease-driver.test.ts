import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Duties } from '../../../../src/features/duties/core/duties.ts';
import { LeaseDriver } from '../../../../src/features/duties/lease-driver.ts';
import { clusterFacts } from '../../../support/member.ts';
import { FAKE_CLOCK, host, rule } from './samples.ts';

const system = { suspendedMs: 0 };
const clock = { ...FAKE_CLOCK, uptime: () => performance.now() + system.suspendedMs };

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A node that has resumed a lease after a restart. No other member answers it. */
function owner(voters: readonly string[]) {
  const leases = new Map([['vip', { claim: voters.length, heldForMs: 5_000 }]]);
  const saved = { held: new Map([['vip', 500]]), seen: [], leases };
  const duties = new Duties(performance.now(), [rule({ leaseMs: 2_000, voters })], saved);
  const errors: string[] = [];
  const evaluate = (): void => {
    duties.evaluate(driver.now(), { ...clusterFacts([host('me')]), self: 'me', wall: Date.now() });
    driver.schedule();
  };
  const { signal } = new AbortController();
  const driver = new LeaseDriver({ clock, duties, evaluate, logError: (text) => errors.push(text), signal });
  evaluate();
  return { driver, errors, duty: duties.get('vip') };
}

describe('the lease driver', () => {
  it('keeps a lease when the wall clock is set, and ends it when the system was suspended', async () => {
    const { duty } = owner([]);
    vi.setSystemTime(Date.now() + 60_000);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(duty?.phase).toBe('owning');
    vi.setSystemTime(Date.now() + 60_000);
    system.suspendedMs += 60_000;
    await vi.advanceTimersByTimeAsync(250);
    expect(duty).toMatchObject({ phase: 'releasing', why: expect.stringContaining('suspended') });
  });

  it('refuses a restart if the voters do not extend the lease', async () => {
    const outcome = owner(['a', 'b', 'me']).driver.extend().catch(String);
    await vi.advanceTimersByTimeAsync(2_100);
    expect(await outcome).toContain("did not extend the lease of duty 'vip'");
  });

  it('logs one error when the lease ends before the program has released the duty', async () => {
    const { errors } = owner(['a', 'b', 'me']);
    await vi.advanceTimersByTimeAsync(4_900);
    expect(errors).toEqual([]);
    await vi.advanceTimersByTimeAsync(2_000);
    expect(errors).toEqual([
      expect.stringContaining("the lease ended before the 'lost' notification finished"),
    ]);
  });
});
