import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { RpcClient } from '../../../src/index.ts';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';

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

it('sends output that fits a raised limit whole, and cuts larger output only for a Serf entry', async () => {
  const config = join(folderOfTest(), 'c.json');
  const run = 'echo start; head -c "$(cat)" /dev/zero';
  const handlers = { named: { run, events: ['query:named'] } };
  const event_handlers = [`query:entry=${run}`];
  writeFileSync(config, JSON.stringify({ query_response_size_limit: 16_384, handlers, event_handlers }));
  const agent = await startReeve({ name: 'one', ip: '127.28.5.2', args: [`-config-file=${config}`] });
  for (const name of ['named', 'entry']) {
    const whole = await agent.cli(['query', '-json', '-timeout=20s', name, '10000']);
    expect(JSON.parse(whole.stdout).Responses.one).toBe(`start\n${'\0'.repeat(10_000)}`);
  }
  const refused = await agent.cli(['query', '-strict', '-timeout=3s', 'named', '20000']);
  expect([refused.code, refused.stderr]).toEqual([
    4,
    expect.stringContaining('one: its response was too large'),
  ]);
  const cut = await agent.cli(['query', '-strict', '-json', '-timeout=20s', 'entry', '20000']);
  expect([cut.code, JSON.parse(cut.stdout).Responses.one]).toEqual([0, '\0'.repeat(8_192)]);
});

it("shows in a successful run's record that its response was too late", async () => {
  const args = ['-event-handler=query:slow=sleep 1; echo 42'];
  const agent = await startReeve({ name: 'one', ip: '127.28.5.3', args });
  await agent.cli(['query', '-timeout=100ms', 'slow']);
  await expect
    .poll(async () => (await agent.cli(['handlers', 'log', 'query:slow=sleep 1; echo 42'])).stdout)
    .toMatch(/ok after .*: exit status 0; response is past the deadline, so it was not sent/);
});

it('fails a strict ping until the agent has reached its cluster', async () => {
  const args = ['-retry-join=127.28.5.5', '-retry-interval=1s'];
  const agent = await startReeve({ name: 'one', ip: '127.28.5.4', args });
  const ping = () => agent.cli(['query', '-strict', '-timeout=20s', '_serf_ping']);
  expect(await ping()).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('has not reached its cluster'),
  });
  await startReeve({ name: 'two', ip: '127.28.5.5' });
  await expect.poll(ping).toMatchObject({ code: 0, stderr: '' });
});
