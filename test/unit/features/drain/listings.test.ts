import { expect, it, onTestFinished, vi } from 'vitest';
import { CodedError } from '../../../../src/base/errors.ts';
import { type ListingParts, Listings } from '../../../../src/features/drain/listings.ts';
import type { Clock } from '../../../../src/system/platform/clock.ts';
import { Stores } from '../../../../src/system/platform/stores.ts';
import { members } from '../../view-policy/samples.ts';

const clock: Clock = {
  now: () => Date.now(),
  wall: () => Date.now(),
  soon: (action) => void setTimeout(action),
  after(ms, action) {
    const timer = setTimeout(action, ms);
    return () => clearTimeout(timer);
  },
};

/** A balancer that lists `old`, `new` and `other`. The members in `refusing` do not know the notice. */
function balancer(refusing: Set<string>) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const sent: string[] = [];
  const send = async (name: string): Promise<object> => {
    sent.push(name);
    if (refusing.has(name)) throw new CodedError('ERR_DIRECT_TOPIC', 'unknown topic');
    return {};
  };
  const parts: ListingParts = {
    clock,
    self: 'me',
    send: send as ListingParts['send'],
    members: () => members('me new old other'),
    routes: () => () => true,
    signal: new AbortController().signal,
  };
  const stores = new Stores({ clock, disk: undefined, inherited: undefined, warn: () => {} });
  const sentWithin = async (ms: number): Promise<string[]> => {
    await vi.advanceTimersByTimeAsync(ms);
    return sent.splice(0);
  };
  return { listings: new Listings(parts, stores), sentWithin };
}

it('does not repeat a refused notice because another member has changed', async () => {
  const { listings, sentWithin } = balancer(new Set(['old']));
  listings.review(['old', 'other']);
  expect(await sentWithin(20_000)).toEqual(['old', 'other', 'old', 'old', 'old', 'old']);
  listings.review(['other']);
  expect(await sentWithin(5_000)).toEqual([]);
  listings.review(['old']);
  expect(await sentWithin(500)).toEqual(['old']);
});

it("repeats a notice after a second despite another member's long backoff, until it is confirmed", async () => {
  const refusing = new Set(['old', 'new']);
  const { listings, sentWithin } = balancer(refusing);
  listings.review(['old']);
  await sentWithin(70_000);
  listings.joined(['new']);
  expect(await sentWithin(1_500)).toEqual(['new', 'new']);
  refusing.clear();
  expect(await sentWithin(3_600_000)).toEqual(['new', 'old']);
});
