import { expect, it, vi } from 'vitest';
import { start } from '../../support/library-clusters.ts';

it('in a name conflict, peers keep the node they already knew, and the later node reports why it stops', async () => {
  const voters = [
    await start('v1', '127.105.5.1'),
    await start('v2', '127.105.5.2'),
    await start('v3', '127.105.5.3'),
  ];
  const owner = await start('twin', '127.105.5.4');
  for (const node of [...voters.slice(1), owner]) await node.join(['127.105.5.1']);
  await expect
    .poll(() => voters.every((node) => node.members().length === 4), { timeout: 30_000 })
    .toBe(true);

  const evicted: string[] = [];
  const late = await start('twin', '127.105.5.5', { onEvict: (reason) => evicted.push(reason) });
  await late.join(['127.105.5.2']);
  await expect.poll(() => evicted, { timeout: 30_000 }).toHaveLength(1);
  expect(evicted[0]).toMatch(/^minority in name conflict resolution, quitting \[0 \/ [1-3]\]$/);
  expect(late.state).toBe('shutdown');
  // A vote is a query with the default timeout, so any vote that the owner has started ends before this query does.
  for await (const _ of owner.query({ name: 'after-the-vote' }));
  expect(owner.state).toBe('alive');
  for (const node of voters) {
    const twin = node.members().find(({ name }) => name === 'twin');
    expect([twin?.status, [...(twin?.addr ?? [])].join('.')]).toEqual(['alive', '127.105.5.4']);
  }
});

it('a node without onEvict emits a process warning when it loses its name', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  await start('voter', '127.105.5.6');
  await (await start('twin', '127.105.5.7')).join(['127.105.5.6']);
  await (await start('twin', '127.105.5.8')).join(['127.105.5.6']);
  await expect.poll(() => warn.mock.calls.join(), { timeout: 30_000 }).toMatch(/'twin' has lost its name/);
  warn.mockRestore();
});
