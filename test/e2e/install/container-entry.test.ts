import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { AGENT } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { hasRootTo } from '../../support/host/root.ts';
import { until } from '../../support/until.ts';

/** The entry point of a container as process 1 of a namespace, with an agent that leaves orphans behind. */

const ENTRY = fileURLToPath(new URL('../../../packaging/container-entry', import.meta.url));
const ORPHANS = 40;
/** Runs of a handler that orphans a child each time; ten thousand in `npm run bench -- container`. */
const RUNS = Number(process.env['REEVE_CONTAINER_RUNS'] ?? 60);
/** From here on memory is compared. */
const LONG = 5_000;
/** Runs in flight at a time: fewer than any queue holds. */
const WINDOW = 40;
const IP = '127.111.4.1';

let folder = '';
let outer: ChildProcess | undefined;
beforeEach(() => {
  folder = folderOfTest();
});
afterEach(() => {
  outer?.kill('SIGKILL');
});

const has = (name: string): boolean => existsSync(join(folder, name));

/** State and parent of every process (proc(5)). */
function processes(): readonly { readonly pid: number; readonly state: string; readonly parent: number }[] {
  return readdirSync('/proc').flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const [state = '', parent = ''] = readFileSync(`/proc/${name}/stat`, 'utf8')
        .replace(/^.*\) /s, '')
        .split(' ');
      return [{ pid: Number(name), state, parent: Number(parent) }];
    } catch {
      return [];
    }
  });
}

/** Starts the entry point in a process namespace of its own, with a script as the agent. */
function start(script: string): Promise<number> {
  const agent = join(folder, 'agent');
  writeFileSync(agent, `#!/bin/sh\ncd '${folder}'\n${script}`);
  chmodSync(agent, 0o755);
  return contain(agent, ['run']);
}

/** Starts it with a command as the agent, which is there once it has made a file `ready`. */
async function contain(agent: string, words: readonly string[]): Promise<number> {
  outer = spawn('unshare', ['--pid', '--fork', '--kill-child', '--mount-proc', ENTRY, ...words], {
    env: { ...process.env, REEVE_AGENT: agent, XDG_RUNTIME_DIR: folder },
    stdio: 'ignore',
  });
  const { pid } = outer;
  let entry: number | undefined;
  await until(
    () => {
      entry = processes().find(({ parent }) => parent === pid)?.pid;
      return entry !== undefined && has('ready');
    },
    { failFast: true },
  );
  return entry ?? 0;
}

/** Resident MiB (proc(5)). */
function residentMiB(pid: number): number {
  const text = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+)/.exec(text)?.[1] ?? 0) / 1024;
}

const exitOf = (child: ChildProcess | undefined): Promise<number | null> =>
  new Promise((resolve) => child?.once('exit', (code) => resolve(code)));

it.each([
  ['passes its stdin to the command', 'echo token | "$0"', 'token\n'],
  ['runs the command if stdin is closed', '"$0" <&-', ''],
])('the entry point %s', (_, line, printed) => {
  const env = { ...process.env, REEVE_AGENT: 'cat' };
  expect(execFileSync('sh', ['-c', line, ENTRY], { env, encoding: 'utf8' })).toBe(printed);
});

describe.runIf(hasRootTo('create a process namespace'))('the entry point of a container', () => {
  it('reaps orphaned child processes of handlers', async () => {
    const orphan = `i=0; while [ $i -lt ${ORPHANS} ]; do sh -c 'sleep 0.2 & echo . >> orphans'; i=$((i+1)); done`;
    const entry = await start(`${orphan}\ntouch ready\nwhile :; do sleep 0.1; done`);
    await until('the orphans end', () => processes().filter(({ parent }) => parent === entry).length === 1, {
      failFast: true,
    });
    expect(readFileSync(join(folder, 'orphans'), 'utf8')).toHaveLength(2 * ORPHANS);
    expect(processes().filter(({ parent, state }) => parent === entry && state === 'Z')).toEqual([]);
  });

  it(
    `leaves no zombie and takes no more memory after ${RUNS} runs of an agent whose handler orphans a child each time`,
    async () => {
      const ran = join(folder, 'ran');
      const orphan = `sleep 0.3 >/dev/null 2>&1 & printf x >> ${ran}`;
      const handlers = {
        ready: { run: `touch ${join(folder, 'ready')}`, events: ['member-join'] },
        orphan: { run: orphan, events: ['user'], concurrency: 4 },
      };
      writeFileSync(join(folder, 'config.json'), JSON.stringify({ handlers }));
      const entry = await contain(AGENT, [
        ...['run', '-node=n', `-bind=${IP}`, `-rpc-addr=${IP}:7373`, '-profile=local', '-log-level=ERR'],
        ...[`-state-dir=${join(folder, 'state')}`, `-config-file=${join(folder, 'config.json')}`],
      ]);
      const agent = processes().find(({ parent }) => parent === entry)?.pid ?? 0;
      await using client = await until('the RPC port', () =>
        RpcClient.connect({ address: { host: IP, port: 7373 } }),
      );
      const done = (): number => (existsSync(ran) ? statSync(ran).size : 0);
      const reach = async (count: number): Promise<void> => {
        for (let sent = done(); sent < count; sent += 1) {
          await until('a run finishes', () => sent - done() < WINDOW, { pollMs: 5 });
          await client.event('e', Buffer.from(String(sent)), false);
        }
        await until('every run finishes', () => done() >= count);
      };
      const from = performance.now();
      await reach(Math.floor(RUNS / 2));
      const halfMiB = residentMiB(agent);
      await reach(RUNS);
      const endMiB = residentMiB(agent);
      const seconds = (performance.now() - from) / 1000;
      // The last orphans exit as children of the entry point. A zombie would stay in this list.
      const others = () =>
        processes().filter(({ pid, parent }) => pid !== agent && [entry, agent].includes(parent));
      await until(() => others().length === 0, {
        context: () => `processes remain: ${JSON.stringify(others())}`,
        failFast: true,
      });
      const memory = `the agent has ${halfMiB.toFixed(0)} MiB half-way, ${endMiB.toFixed(0)} MiB in the end`;
      console.info(`${RUNS} runs, ${(RUNS / seconds).toFixed(0)} a second: no zombie, ${memory}`);
      // The first runs fill the record and the heap; a leak of one descriptor or buffer a run would show beyond.
      if (RUNS >= LONG) expect(endMiB).toBeLessThan(halfMiB * 1.25);
    },
    60_000 + RUNS * 50,
  );

  it("forwards HUP and keeps running, forwards TERM and exits with the agent's exit code", async () => {
    const traps = "trap 'touch hup' HUP; trap 'exit 7' TERM; trap 'exit 8' INT";
    const entry = await start(`${traps}\ntouch ready\nwhile :; do sleep 0.05; done`);
    const ended = exitOf(outer);
    process.kill(entry, 'SIGHUP');
    await until('HUP arrives', () => has('hup'));
    process.kill(entry, 'SIGTERM');
    expect(await ended).toBe(7);
  });

  it("exits with the agent's exit code if the agent exits immediately after the signal", async () => {
    const [cpu = ''] = /(?<=Cpus_allowed_list:\s+)\d+/.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
    for (let attempt = 0; attempt < 10; attempt += 1) {
      rmSync(join(folder, 'ready'), { force: true });
      const entry = await start("trap 'exit 7' TERM\nsleep 60 &\n: > ready\nwait");
      // On a shared CPU, the agent usually exits before the entry point has returned from its trap.
      for (const { pid } of processes().filter(({ pid, parent }) => pid === entry || parent === entry))
        execFileSync('taskset', ['-cp', cpu, String(pid)]);
      const ended = exitOf(outer);
      process.kill(entry, 'SIGTERM');
      expect(await ended).toBe(7);
    }
  });

  it('passes QUIT on', async () => {
    // Shells cannot trap what they find ignored, as background processes of a shell find QUIT; Node.js can.
    const agent = `process.on('SIGQUIT', () => process.exit(9)); fs.writeFileSync('ready', ''); setInterval(Object, 50)`;
    const entry = await start(`exec '${process.execPath}' -e "${agent}"`);
    const ended = exitOf(outer);
    process.kill(entry, 'SIGQUIT');
    expect(await ended).toBe(9);
  });

  it("exits with the agent's exit code when the agent exits on its own", async () => {
    await start('touch ready\nuntil [ -e go ]; do sleep 0.05; done\nexit 3');
    const ended = exitOf(outer);
    writeFileSync(join(folder, 'go'), '');
    expect(await ended).toBe(3);
  });
});
