import { afterEach, expect, it, vi } from 'vitest';
import { withTimeout } from '../../../../../src/features/checks/probes/network.ts';

afterEach(() => void vi.restoreAllMocks());

it.each([
  [5_000, 'passing'],
  [0, 'failing'],
])('after a stall of %d ms, a probe whose first attempt fails is %s', async (stallMs, verdict) => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const probe = vi.fn().mockResolvedValue({ verdict: 'passing' });
  probe.mockImplementationOnce(async () => {
    now.mockReturnValue(stallMs);
    throw new Error('no answer');
  });
  expect(await withTimeout(60_000, new AbortController().signal, probe)).toMatchObject({ verdict });
});
