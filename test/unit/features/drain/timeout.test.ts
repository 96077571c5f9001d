import { expect, it, vi } from 'vitest';
import { startPollTimeout } from '../../../../src/features/drain/timeout.ts';
import { virtualHost } from '../../../support/platform.ts';

it('extends a timeout of a drain that passes while the agent is stalled', async () => {
  const host = virtualHost();
  const { process, clock } = host.spawn();
  const expire = vi.fn();
  startPollTimeout(clock, 10_000, expire);
  process.stall(20_000);
  await host.pass(24_000);
  expect(expire).not.toHaveBeenCalled();
  await host.pass(2_000);
  expect(expire).toHaveBeenCalledOnce();
});
