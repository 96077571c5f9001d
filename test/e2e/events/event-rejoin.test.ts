import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';

afterEach(stopAll);

it('marks a replayed event, but not its rerun', async () => {
  const seen = join(folderOfTest(), 'seen');
  writeFileSync(seen, '');
  const sender = await startReeve({ name: 'a', ip: '127.138.37.1' });
  await sender.cli(['event', '-coalesce=false', 'deploy']);
  const handler = `-event-handler=user=echo "[$REEVE_EVENT_REPLAYED]" >> ${seen}`;
  const args = [handler, '-join=127.138.37.1', '-replay'];
  const late = await startReeve({ name: 'b', ip: '127.138.37.2', args });
  await expect.poll(async () => (await late.cli(['handlers', 'rerun', 'echo'])).stderr).toBe('');
  expect(readFileSync(seen, 'utf8')).toBe('[1]\n[]\n');
});

it("refuses event -wait until an agent has reached its snapshot's members again", async () => {
  const args = [`-snapshot=${folderOfTest()}/snapshot`, '-event-handler=user=true'];
  const start = () => startReeve({ name: 'a', ip: '127.138.37.3', args });
  const startPeer = () => startReeve({ name: 'b', ip: '127.138.37.4', args: ['-join=127.138.37.3'] });
  const first = await start();
  const peer = await startPeer();
  await expect.poll(async () => (await first.cli(['members'])).stdout).toMatch(/^b /m);
  for (const agent of [first, peer]) {
    agent.kill('SIGTERM');
    await agent.gone;
  }

  const alone = await start();
  const send = () => alone.cli(['event', '-wait', 'deploy']);
  expect((await send()).stderr).toContain('has not reached its cluster');
  await startPeer();
  await expect.poll(async () => (await send()).code).toBe(0);
});

it('warns of a plain event until the agent has reached its join address or its saved peers', async () => {
  const state = `-state-dir=${folderOfTest()}`;
  const start = (...args) => startReeve({ name: 'a', ip: '127.138.37.5', args: [state, ...args] });
  const warned = { code: 0, stderr: expect.stringContaining("Run 'reeve join ADDRESS' first") };
  const first = await start('-retry-join=127.138.37.5', '-retry-join=127.138.37.6');
  expect(await first.cli(['event', 'hello'])).toMatchObject(warned);
  const peer = await startReeve({ name: 'b', ip: '127.138.37.6' });
  await first.cli(['join', peer.ip]);
  expect(await first.cli(['event', 'hello'])).toMatchObject({ code: 0, stderr: '' });
  await first.stop();
  await peer.stop();
  expect(await (await start()).cli(['event', 'hello'])).toMatchObject(warned);
});

it.each([[[]], [['-retry-join=127.138.37.7']]])('does not warn on a single host with %j', async (args) => {
  const agent = await startReeve({ name: 'a', ip: '127.138.37.7', args });
  await expect.poll(() => agent.cli(['event', 'hello'])).toMatchObject({ code: 0, stderr: '' });
});
