import { writeFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { folderOfTest } from '../../../support/folder.ts';
import { until } from '../../../support/until.ts';
import { startAgent } from '../lone-agent.ts';

const start = (run: string, ...events: string[]) => startAgent({ handlers: { h: { run, events } } });

it('counts the earlier lost events in health and in a rerun, which adds none', async () => {
  const { reeve, reaches } = await start('false', 'user:flush');
  for (const page of 'abc') await reeve(`event -coalesce=false flush ${page}`);
  await reaches({ failures: 3, state: 'idle' });
  expect((await reeve('handlers rerun h')).stderr).toContain('did not complete 2 earlier');
  expect((await reeve('health -json')).stdout).toContain('did not complete 2 earlier');
});

it.each(['handlers rerun h', 'handlers test h -event member-join=web1 -run'])(
  "reports only the failed run of a handler without a list, until '%s' succeeds",
  async (command) => {
    const fixed = `${folderOfTest()}/fixed`;
    const { reeve, reaches } = await start(`test -e ${fixed}`, 'member-join');
    await reaches({ failures: 1, state: 'idle' });
    const { stdout } = await reeve('health -json');
    expect(stdout).toContain('handlers rerun h');
    expect(stdout).not.toMatch(/its list|handlers sync/);
    writeFileSync(fixed, '');
    await reeve(command);
    expect((await reeve('health')).stdout).not.toContain('handler');
  },
);

it("ends an alert handler's warning with any later success", async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const h = { run: 'test $SERF_EVENT = user', events: ['member-failed', 'user'] };
  const { reeve, json, reaches } = await startAgent({ profile: 'local', handlers: { h } });
  const other = await startAgent({ node_name: 'web2' });
  await reeve(`join ${(await other.json('members')).members[0].addr}`);
  expect((await json('members')).members).toHaveLength(2);
  await other.stop();
  await until(async () => {
    await vi.advanceTimersByTimeAsync(500);
    return (await reeve('members')).stdout.includes('failed');
  });
  await reaches({ failures: 1, state: 'idle' });
  expect((await reeve('health -json')).stdout).toContain('handlers rerun h');
  await reeve('event page');
  await expect.poll(async () => (await reeve('health -json')).stdout).not.toContain('handlers rerun');
});

it("shows the script's error after a failed sync, and keeps a list's warning after an unrelated success", async () => {
  const { reeve, reaches } = await start('echo disk full >&2; test $SERF_EVENT = user', '*');
  await reaches({ failures: 1, state: 'idle' });
  const { code, stdout } = await reeve('handlers sync h');
  expect([code, stdout]).toEqual([1, expect.stringContaining('exit status 1: disk full')]);
  expect(stdout).not.toContain('handlers sync');
  await reeve('event -wait page');
  expect((await reeve('health -json')).stdout).toContain('list may be wrong');
});

it('shows the process, the timeout and the output of a hung run, until its group is killed', async () => {
  const { reeve, json, reaches } = await start('echo $$; echo locked >&2; sleep 60', 'member-join');
  const log = async () => (await reeve('handlers log h')).stdout;
  await expect.poll(log).toMatch(/running: PID (\d+), timeout 5m0s\n.*stdout \| \1\n.*stderr \| locked/);
  process.kill(-(await json('handlers log h')).runs[0].pid);
  await reaches({ failures: 1, state: 'idle' });
  expect(await log()).not.toContain('PID');
});

it.each([
  [{ h: ['member-join', 'member-reap', 'user'] }],
  [{ h: ['member-join', 'user'], remove: ['member-reap'] }],
])('keeps the warning after an unrelated success if a list loses members on a reap: %j', async (filters) => {
  const handlers = Object.entries(filters).map(([name, events]) => [
    name,
    { run: 'test $SERF_EVENT = user', events },
  ]);
  const { reeve } = await startAgent({ handlers: Object.fromEntries(handlers) });
  await expect.poll(async () => (await reeve('handlers log h')).stdout).toContain('failed');
  await reeve('event -wait page');
  expect((await reeve('health -json')).stdout).toContain('list may be wrong');
});

it("warns if a sync repeats a removal with a live member's address, unless the handler takes joins", async () => {
  const fixed = `${folderOfTest()}/fixed`;
  const run = `test $SERF_EVENT = member-join -o -e ${fixed}`;
  const handlers = { h: { run, events: ['member-leave'] }, both: { run, events: ['*'] } };
  const { reeve, json, reaches } = await startAgent({ profile: 'local', handlers });
  const other = await startAgent({ profile: 'local', node_name: 'web2' });
  await reeve(`join ${(await other.json('members')).members[0].addr}`);
  await reeve('handlers wait');
  await other.reeve('leave');
  await reaches({ failures: 1, state: 'idle' });
  expect((await json('handlers sync h')).warning).toContain('belongs to web1');
  expect(await json('handlers sync both')).not.toHaveProperty('warning');
  writeFileSync(fixed, '');
  const stderr = expect.stringContaining('-event member-join=web1 -run');
  expect(await reeve('handlers sync h')).toMatchObject({ code: 0, stderr });
  expect(await reeve('handlers sync h')).toMatchObject({ code: 0, stderr: '' });
});
