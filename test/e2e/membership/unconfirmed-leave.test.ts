import { afterEach, expect, it } from 'vitest';
import { startReeve, stopAll } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

it('stops the agent, but exits with 1 if no member confirms the leave', async () => {
  const peer = await startReeve({ name: 'peer', ip: '127.186.2.1' });
  const args = ['-join=127.186.2.1', '-broadcast-timeout=2s'];
  const leaver = await startReeve({ name: 'leaver', ip: '127.186.2.2', args });
  await until('the join', async () => (await leaver.cli(['members'])).stdout.includes('peer'));
  peer.kill('SIGKILL');
  await peer.gone;
  expect(await leaver.cli(['leave'])).toMatchObject({
    code: 1,
    stdout: expect.not.stringContaining('complete'),
    stderr: expect.stringMatching(/no member has confirmed its leave.*reeve force-leave leaver/),
  });
  expect(await leaver.gone).toBe(0);
});
