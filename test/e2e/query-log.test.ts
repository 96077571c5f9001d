import { afterEach, expect, it } from 'vitest';
import { startReeve, stopAll } from '../interop/helpers.ts';

afterEach(stopAll);

it('logs an oversized response under the name of its query, not as a key query', async () => {
  const args = ['-event-handler=query:big=head -c 2000 /dev/zero'];
  const agent = await startReeve({ name: 'one', ip: '127.28.5.1', args });
  await agent.cli(['query', '-timeout=1s', 'big']);
  await expect
    .poll(() => agent.logs(), { timeout: 10_000 })
    .toContain("Failed to respond to query 'query: big': response exceeds limit of 1024 bytes");
  expect(agent.logs()).not.toContain('key query');
});
