import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { runAgent } from '../../../src/agent/agent.ts';
import { SignalQueue } from '../../../src/agent/signals.ts';
import { folderOfTest } from '../../support/folder.ts';
import { givenFlags } from '../../support/given-flags.ts';
import { processHost } from '../../support/process-host.ts';
import { until } from '../../support/until.ts';

/** What becomes of handlers when the agent that runs them ends. */

// A graceful stop waits an hour for handlers here, so an agent that waits when it must not makes its test time out.
vi.mock(import('../../../src/handlers/context.ts'), async (original) => {
  const context = await original();
  return { ...context, DEFAULT_HANDLER_LIMITS: { ...context.DEFAULT_HANDLER_LIMITS, stopWaitMs: 3_600_000 } };
});

const IP = '127.86.3.1';

let directory = '';
beforeEach(() => {
  directory = folderOfTest();
});

/** An agent inside this process. */
function run(flag: string) {
  const signals = new SignalQueue();
  const lines: string[] = [];
  const out = { line: (text: string) => lines.push(text) > 0, flush: () => Promise.resolve() };
  const words = ['-node=n', `-bind=${IP}`, `-rpc-addr=${IP}:7373`, '-profile=local', flag];
  const code = runAgent(
    givenFlags(words),
    processHost({
      env: { XDG_RUNTIME_DIR: directory },
      out,
      signals: () => signals,
      // The leave never times out.
      sleep: () => new Promise(() => undefined),
    }),
  );
  onTestFinished(async () => {
    signals.push('SIGTERM');
    await code;
  });
  const printed = (text: string) => until(text, () => lines.some((line) => line.includes(text)));
  return { signals, code, printed };
}

/** The same with one handler for its own join, which writes its id to `pid`. */
async function runWithHandler(script: string) {
  const agent = run(`-event-handler=member-join=${script.replaceAll('DIR', directory)}`);
  const pid = join(directory, 'pid');
  await until('the handler starts', () => existsSync(pid) && readFileSync(pid, 'utf8').endsWith('\n'), {
    failFast: true,
  });
  await agent.printed('Log data will now stream');
  return { ...agent, pid: Number(readFileSync(pid, 'utf8')) };
}

function isRunning(pid: number): boolean {
  try {
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

describe('a handler that is running when its agent stops', () => {
  const endless = 'echo $$ > DIR/pid; while :; do sleep 0.05; done';

  it('is terminated immediately if the agent stops without leaving', async () => {
    const agent = await runWithHandler(endless);
    agent.signals.push('SIGTERM');
    expect(await agent.code).toBe(1);
    expect(isRunning(agent.pid)).toBe(false);
  });

  it('is ended at once by a second signal while the agent waits for it after its leave', async () => {
    const agent = await runWithHandler(endless);
    agent.signals.push('SIGINT');
    await agent.printed('shutdown complete');
    expect(isRunning(agent.pid)).toBe(true);
    agent.signals.push('SIGINT');
    expect(await agent.code).toBe(1);
    expect(isRunning(agent.pid)).toBe(false);
  });

  it('may finish after a leave', async () => {
    const agent = await runWithHandler(
      'echo $$ > DIR/pid; until [ -e DIR/go ]; do sleep 0.05; done; echo done > DIR/done',
    );
    agent.signals.push('SIGINT');
    await agent.printed('shutdown complete');
    writeFileSync(join(directory, 'go'), '');
    expect(await agent.code).toBe(0);
    expect(readFileSync(join(directory, 'done'), 'utf8')).toBe('done\n');
  });

  it('leaves daemons alone that it started earlier', async () => {
    const agent = await runWithHandler('sleep 90 > /dev/null 2>&1 & echo $! > DIR/daemon; echo $$ > DIR/pid');
    const daemon = Number(readFileSync(join(directory, 'daemon'), 'utf8'));
    await until('the agent reaps the handler', () => !existsSync(`/proc/${agent.pid}`));
    agent.signals.push('SIGTERM');
    expect(await agent.code).toBe(1);
    expect(isRunning(daemon)).toBe(true);
    process.kill(daemon);
  });

  it('is terminated if the agent fails to start because its RPC port is in use', async () => {
    const server = createServer().listen(7373, IP);
    await once(server, 'listening');
    const marker = join(directory, 'persistent');
    const command = ['/bin/sh', '-c', 'sleep 90; exit', marker];
    const file = join(directory, 'agent.json');
    writeFileSync(file, JSON.stringify({ handlers: { p: { kind: 'persistent', command } } }));
    expect(await run(`-config-file=${file}`).code).toBe(1);
    server.close();
    // A process that the first agent was about to start would start before the handler of a second agent.
    await runWithHandler(endless);
    expect(spawnSync('pgrep', ['-f', marker], { encoding: 'utf8' })).toMatchObject({ status: 1, stdout: '' });
  });
});
