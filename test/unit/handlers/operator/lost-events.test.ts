import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOfTest } from '../../../support/folder.ts';
import { startAgent } from '../lone-agent.ts';

/** Starts an agent whose handler fails for the keys `bad1` and `bad2`, and sends it these and `good`. */
async function afterFailures() {
  const folder = folderOfTest();
  const state = folderOfTest();
  const run = `read -r key; [ ! -e ${folder}/$key ] && echo $key$REEVE_EVENT_STALE >>${folder}/done`;
  const config = { handlers: { h: { run, events: ['user'] } }, state_dir: state };
  for (const key of ['bad1', 'bad2']) writeFileSync(join(folder, key), '');
  const agent = await startAgent(config);
  for (const key of ['bad1', 'bad2', 'good']) await agent.reeve(`event -wait purge ${key}`);
  const done = () => readFileSync(join(folder, 'done'), 'utf8').trim().split('\n');
  return { ...agent, config, state, done, repair: (key: string) => rmSync(join(folder, key)) };
}

it('lists overtaken events after a start, and runs them only with -all, which no command advises', async () => {
  const { stop, config, done, repair } = await afterFailures();
  await stop();
  const { reeve } = await startAgent(config);
  repair('bad2');
  const [health, lost, rerun] = await Promise.all(
    ['health', 'handlers lost h', 'handlers rerun h'].map(reeve),
  );
  expect(health.stdout).toContain("did not complete 2 earlier user events ('purge')");
  expect(health.stdout).not.toMatch(/bad1|rerun/);
  expect(lost.stdout).toMatch(/failed +overtaken +purge +"bad1"\n.*"bad2"\n.*flag -all/s);
  expect([rerun.code, lost.stdout + rerun.stderr]).toEqual([
    1,
    expect.not.stringContaining('handlers rerun'),
  ]);
  expect(await reeve('handlers rerun h -all')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('1 succeeded, 1 failed, 0 not run'),
  });
  repair('bad1');
  expect(await reeve('handlers rerun h -all')).toMatchObject({ code: 0 });
  expect(done()).toEqual(['good', 'bad21', 'bad11']);
  expect((await reeve('health')).stdout).not.toContain('handler');
});

it.each(['purge', 'h -all'])("removes the payloads from the list's file with 'dismiss %s'", async (words) => {
  const { reeve, state } = await afterFailures();
  expect(await reeve(`handlers dismiss ${words}`)).toMatchObject({ code: 0, stderr: '' });
  expect((await reeve('handlers lost h')).stdout).toBe('No lost events\n');
  const files = readdirSync(state).filter((name) => name.includes('lost'));
  expect(files.map((name) => readFileSync(join(state, name), 'utf8')).join()).not.toContain('bad1');
});

it('does not adopt the list of another node', async () => {
  const { stop, config } = await afterFailures();
  await stop();
  const { reeve } = await startAgent({ ...config, node_name: 'clone' });
  expect((await reeve('handlers lost h')).stdout).toBe('No lost events\n');
});

it('waits for the acknowledgements of a persistent handler', async () => {
  const config = (h: object) => ({ handlers: { h: { events: ['user'], ...h } } });
  const { reeve, configure } = await startAgent(config({ run: 'false' }));
  for (const key of 'ab') await reeve(`event -wait purge ${key}`);
  const run = 'n=0; while read -r line; do n=$((n + 1)); sleep 0.05; echo "{\\"ack\\": $n}"; done';
  configure(config({ run, kind: 'persistent', acknowledge: true }));
  await reeve('reload');
  expect((await reeve('handlers rerun h -all')).stdout).toBe('2 succeeded, 0 failed, 0 not run\n');
});

it.each(['log h -all', 'rerun h -all -id=1', 'rerun h -all -lost=a'])(
  "refuses 'handlers %s'",
  async (words) => {
    const { reeve } = await startAgent({});
    expect((await reeve(`handlers ${words}`)).stderr).toMatch(/-all (applies only|cannot be combined)/);
  },
);
