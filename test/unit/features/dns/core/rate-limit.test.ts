import { expect, it } from 'vitest';
import { RateLimiter } from '../../../../../src/features/dns/core/rate-limit.ts';

const limiterOf = (limit: number): RateLimiter => Object.assign(new RateLimiter(), { limit });

it('makes a client wait for the next second, without affecting other clients', () => {
  const limiter = limiterOf(2);
  expect([0, 100, 200].map((now) => limiter.admit(now, 'a'))).toEqual([0, 0, 800]);
  expect([limiter.admit(300, 'b'), limiter.admit(1_000, 'a')]).toEqual([0, 0]);
});

it('counts a large response as several queries', () => {
  const limiter = limiterOf(7);
  limiter.admit(0, 'a');
  limiter.recordResponse('a', 8_000);
  expect(limiter.admit(0, 'a')).toBe(1_000);
});

it('shares one allowance among clients beyond the size of its table', () => {
  const limiter = limiterOf(5);
  const admitted = Array.from({ length: 5_000 }, (_, i) => limiter.admit(0, String(i))).filter(
    (wait) => wait === 0,
  );
  expect(admitted).toHaveLength(4_096 + 5);
});

it('admits everything if the limit is 0', () => {
  expect(limiterOf(0).admit(0, 'a')).toBe(0);
});
