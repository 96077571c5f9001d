import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { type Daemon, startReeve, stopAll } from '../../support/agents.ts';
import { BadDisk, skipsBadDisk } from '../../support/bad-disk.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

/** The history, rendered files, tags, keys and the log of a real agent whose disk or clock misbehaves. */

afterEach(stopAll);

const [OLD_KEY, NEW_KEY] = [1, 2].map((byte) => Buffer.alloc(16, byte).toString('base64')) as [
  string,
  string,
];
/** The size that the built program chooses. The sources would run with 4 threads. */
const env = { UV_THREADPOOL_SIZE: '32' };
const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');

async function succeed(agent: Daemon, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await agent.cli(words);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

const waitForEntry = (agent: Daemon, name: string) =>
  until(`the entry '${name}'`, async () => (await succeed(agent, 'history')).includes(name));

async function record(agent: Daemon, name: string): Promise<void> {
  await succeed(agent, 'event', name);
  await waitForEntry(agent, name);
}

/** Writes a configuration with a tags file, a keyring file and two renderers, and returns its flag. */
function configure(folder: string): string {
  const template = join(folder, 'template');
  writeFileSync(
    template,
    '{% for m in members %}{{ m.name }} {{ m.tags.role | default: "none" }}\n{% endfor %}',
  );
  writeFileSync(join(folder, 'keyring'), JSON.stringify([OLD_KEY]), { mode: 0o600 });
  const renderers = {
    swapped: { template, target: join(folder, 'swapped'), reload: ['true'] },
    overwritten: { template, target: join(folder, 'overwritten'), in_place: true, reload: ['true'] },
  };
  const config = { tags_file: join(folder, 'tags'), keyring_file: join(folder, 'keyring'), renderers };
  writeFileSync(join(folder, 'config.json'), JSON.stringify(config));
  return `-config-file=${join(folder, 'config.json')}`;
}

const waitForRenders = (folder: string, text: string) =>
  until(`files with '${text}'`, () =>
    ['swapped', 'overwritten'].every((name) => textOf(join(folder, name)).includes(text)),
  );

/** Connects to the gossip port every 20 ms until `action` ends. Returns the largest number of refusals in a row. */
async function longestRefusal(ip: string, action: Promise<unknown>): Promise<number> {
  const ended = action.then(() => true);
  let [refusals, longest] = [0, 0];
  while (!(await Promise.race([ended, sleep(20, false)]))) {
    const socket = connect(7946, ip);
    const isOpen = await once(socket, 'connect').catch(() => undefined);
    socket.destroy();
    refusals = isOpen ? 0 : refusals + 1;
    longest = Math.max(longest, refusals);
  }
  return longest;
}

async function badDisk(folder: string): Promise<BadDisk> {
  const disk = await BadDisk.open(folder);
  onTestFinished(() => disk.close());
  return disk;
}

describe('the history', () => {
  it('survives logrotate and a restart', async () => {
    const state = join(folderOfTest(), 'state');
    const agent = await startReeve({ name: 'a', ip: '127.139.41.1', args: [`-state-dir=${state}`] });
    await record(agent, 'before');
    renameSync(join(state, 'history.jsonl'), join(state, 'history.1'));
    rmSync(join(state, 'history.1'));
    agent.kill('SIGHUP');
    await record(agent, 'afterwards');
    await succeed(agent, 'restart');
    expect(await succeed(agent, 'history')).toMatch(/before.*afterwards/s);
  });
});

describe.skipIf(skipsBadDisk('an agent with a bad disk or clock'))('an agent', () => {
  it('keeps its history through a clock in the future, with a restart and a rewrite in that time', async () => {
    const disk = await badDisk(folderOfTest());
    const args = [`-state-dir=${disk.path}`];
    const agent = await startReeve({ name: 'a', ip: '127.139.41.2', within: disk.within, args });
    await record(agent, 'before');
    disk.setClockOffset(365 * 86_400);
    rmSync(join(disk.seen, 'history.jsonl'));
    await record(agent, 'meanwhile');
    await succeed(agent, 'restart');
    disk.setClockOffset(0);
    expect(await succeed(agent, 'history')).toMatch(/before.*meanwhile/s);
  });

  it('keeps unsaved tags, keys and history through a restart on a stalled disk', async () => {
    const folder = folderOfTest();
    const disk = await badDisk(folder);
    const args = [`-state-dir=${disk.path}`, configure(folder)];
    const agent = await startReeve({ name: 'a', ip: '127.139.41.3', within: disk.within, env, args });
    await waitForRenders(folder, 'a none');
    disk.setSyncDelay(600_000);
    rmSync(join(disk.seen, 'history.jsonl'));
    await record(agent, 'stalled');
    const refusals = await Promise.all([
      agent.cli(['tags', '-set', 'role=web']),
      agent.cli(['keys', '-install', NEW_KEY]),
    ]);
    for (const { code, stdout, stderr } of refusals)
      expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('the disk is slow')]);
    for (const subject of ['the tags', 'the encryption keys', 'the history'])
      await until(subject, async () =>
        (await agent.cli(['health'])).stdout.includes(`cannot save ${subject}`),
      );
    await succeed(agent, 'restart');
    expect((await agent.members()).get('a')?.tags).toEqual({ role: 'web' });
    expect(await succeed(agent, 'keys', '-list')).toContain(NEW_KEY);
    disk.setSyncDelay(0);
    await until('the tags file', () => textOf(join(folder, 'tags')).includes('web'));
    await until('the keyring file', () => textOf(join(folder, 'keyring')).includes(NEW_KEY));
    await until('the history', () => textOf(join(disk.seen, 'history.jsonl')).includes('stalled'));
    await waitForRenders(folder, 'a web');
  });

  it('keeps its gossip port open while a restart waits for the disk', async () => {
    const disk = await badDisk(folderOfTest());
    const ip = '127.139.41.40';
    const agent = await startReeve({
      name: 'a',
      ip,
      within: disk.within,
      env,
      args: [`-state-dir=${disk.path}`],
    });
    disk.setSyncDelay(600_000);
    // The snapshot's flush is abandoned after a second, which is enough for almost 50 attempts.
    expect(await longestRefusal(ip, succeed(agent, 'restart'))).toBeLessThan(35);
    disk.setSyncDelay(0);
  });

  it('exits although its disk is stalled', async () => {
    const folder = folderOfTest();
    const disk = await badDisk(folder);
    const args = [`-state-dir=${disk.path}`, configure(folder)];
    const agent = await startReeve({ name: 'a', ip: '127.139.41.4', within: disk.within, env, args });
    await waitForRenders(folder, 'a none');
    disk.setSyncDelay(600_000);
    await agent.cli(['tags', '-set', 'role=web']);
    agent.kill('SIGINT');
    await agent.gone;
    expect(agent.logs()).toMatch(/The latest changes to .*tags.* are lost/);
  });
});

const HAS_STRACE = spawnSync('strace', ['-o', '/dev/null', 'true']).status === 0;
const WRITING_CALLS = '/^(f(data)?sync|rename|unlink|link|mkdir|ftruncate|fch(mod|own)|p?write|open)';

describe.skipIf(!HAS_STRACE)("an agent's main thread (needs strace)", () => {
  it('writes no file while rendered files, tags, keys, the history and the log change', async () => {
    const folder = folderOfTest();
    const [trace, state] = [join(folder, 'trace'), join(folder, 'state')];
    // Without -f, strace follows only the main thread. With -D, the agent remains the child of this test.
    const strace = ['strace', '-D', '-y', '-o', trace, '-e', `trace=${WRITING_CALLS}`];
    const logToFile = ': >"$0"; tail -n +1 -f --pid=$$ "$0" & exec "$@" >>"$0" 2>&1';
    const within = ['sh', '-c', logToFile, join(folder, 'log'), ...strace];
    const args = [`-state-dir=${state}`, configure(folder), '-event-handler=true'];
    const agent = await startReeve({ name: 'a', ip: '127.139.41.5', within, args });
    await waitForRenders(folder, 'a none');
    const startup = textOf(trace).lastIndexOf('\n');
    await succeed(agent, 'tags', '-set', 'role=web');
    await succeed(agent, 'keys', '-install', NEW_KEY);
    rmSync(join(state, 'history.jsonl'));
    await record(agent, 'rotated');
    await waitForRenders(folder, 'a web');
    const calls = textOf(trace).slice(startup).split('\n');
    const ownCalls = calls.filter((call) => call.includes(folder) || !/^(open|write)/.test(call));
    expect(ownCalls.filter((call) => /^open.*O_RDONLY/.test(call))).not.toEqual([]);
    expect(ownCalls.filter((call) => /^\w/.test(call) && !/^open.*O_RDONLY/.test(call))).toEqual([]);
  });
});
