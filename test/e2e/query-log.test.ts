import { afterEach, expect, it } from 'vitest';
import { RpcClient } from '../../src/index.ts';
import { startReeve, stopAll } from '../support/agents.ts';

afterEach(stopAll);

it('logs an oversized response under the name of its query, not as a key query', async () => {
  const args = ['-event-handler=query:big=head -c 2000 /dev/zero'];
  const agent = await startReeve({ name: 'one', ip: '127.28.5.1', args });
  await using client = await RpcClient.connect({ address: { host: agent.ip, port: 7373 } });
  // The query stays open however late the handler responds.
  await client.query({ name: 'big', timeoutMs: 60_000 });
  await expect
    .poll(() => agent.logs(), { timeout: 20_000 })
    .toContain("Failed to respond to query 'query: big': response exceeds limit of 1024 bytes");
  expect(agent.logs()).not.toContain('key query');
});
