import { mkdirSync, readFileSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { textOfBytes } from '../../../../src/base/bytes.ts';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import type { HandlerRunner } from '../../../../src/handlers/runner.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { needs } from '../../../support/machine.ts';
import { until } from '../../../support/until.ts';
import { query, user } from '../../events/samples.ts';
import { alive, namedHandler, namedRunner, realRunner } from '../../handlers/harness.ts';

/** Sends a query and waits until the first handler has run. */
async function runOnce(runner: HandlerRunner): Promise<void> {
  const id = (runner.handlers[0]?.status.runs ?? 0) + 1;
  deliver(runner, query('q', { id }));
  await until(`run ${id}`, () => runner.handlers[0]?.status.runs === id);
}

describe('a handler line', () => {
  test.each([
    ['UTF-8', 'web'],
    ['Latin-1', textOfBytes(Uint8Array.of(0xe9))],
  ])(
    'runs as /bin/sh -c LINE in a new child of the agent each time, with a tag in %s',
    needs('/proc'),
    async (_name, role) => {
      const line = 'echo $$ $PPID $SERF_EVENT; tr "\\0" " " < /proc/$$/cmdline; true';
      const { runner, context } = realRunner([`query=${line}`]);
      context.tags.set('role', role);
      for (let run = 0; run < 3; run += 1) await runOnce(runner);
      const answers = context.answers.map(({ text }) => text);
      expect(new Set(answers.map((text) => Number.parseInt(text, 10))).size).toBe(3);
      expect(answers.map((text) => text.replace(/^\d+ /, ''))).toEqual(
        Array(3).fill(`${process.pid} query\n/bin/sh -c ${line} `),
      );
    },
  );

  test('receives every byte of its input', needs('/proc'), async () => {
    const { runner, folder } = realRunner(['user=cat /dev/stdin >> DIR/got']);
    const lines = Array.from({ length: 256 }, (_, first) => Buffer.of(first, 0xc3, 0xa9, 0x0a));
    const payloads = [Buffer.from('é€😀\n'), Buffer.from('ēĂ\n'), Buffer.concat(lines)];
    for (const [n, payload] of payloads.entries()) deliver(runner, user('u', n, { payload }));
    await runner.stop();
    expect(readFileSync(join(folder, 'got'))).toEqual(Buffer.concat(payloads));
  });

  test.each([
    ['kill -KILL $$', 'signal: killed'],
    ['kill 0; sleep 9', 'signal: terminated'],
    ['exit 143', 'exit status 143'],
    ['echo "open', 'exit status 2'],
  ])('%j is logged as %j on every run', async (script, end) => {
    const { runner, context } = realRunner([`query=${script}`]);
    await runOnce(runner);
    await runOnce(runner);
    expect(context.lines.filter((line) => line.startsWith('[ERR]'))).toEqual(
      Array(2).fill(
        expect.stringContaining(`[ERR] Error invoking script '${script.split(' ')[0]} ...': ${end}`),
      ),
    );
  });

  test('that times out does not kill a process that an earlier run left behind', async () => {
    const daemon = 'query=sleep 30 > /dev/null 2>&1 & echo $! > DIR/pid';
    const timeout = holdTimers(600);
    const { runner, file } = realRunner([daemon, 'user=exec sleep 30'], { timeoutMs: 600 });
    await runOnce(runner);
    deliver(runner, user('u', 1));
    await timeout.expire();
    await runner.stop();
    expect(runner.handlers[1]?.status.failures).toBe(1);
    const pid = Number(file('pid'));
    expect(alive(pid)).toBe(true);
    process.kill(pid);
  });
});

describe('after a deployment', () => {
  /** Writes a release whose script and module answer with its name. All modules get the same modification time. */
  function writeRelease(directory: string, name: string): void {
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'hook.sh'), `#!/bin/sh\nprintf ${name}\n`, { mode: 0o755 });
    const module = join(directory, 'hook.mjs');
    writeFileSync(module, `export const handle = (_event, context) => context.respond('${name}');`);
    utimesSync(module, 1, 1);
  }

  const deployments = {
    'moves the symlink': (current: string, name: string): void => {
      writeRelease(`${current}-${name}`, name);
      rmSync(current, { force: true });
      symlinkSync(`${current}-${name}`, current);
    },
    'recreates the directory': (current: string, name: string): void => {
      rmSync(current, { recursive: true, force: true });
      writeRelease(current, name);
    },
  };
  const handlers = {
    'a handler with a directory': (directory: string) =>
      namedRunner([namedHandler('hook', { run: './hook.sh', directory })]),
    'a script': (directory: string) => realRunner([`query=${directory}/hook.sh`]),
    'a module': (directory: string) => realRunner([`query,module=${directory}/hook.mjs`]),
  };

  describe.each(Object.entries(deployments))('that %s', (_how, deploy) => {
    test.each(Object.entries(handlers))('%s runs the new release', async (_kind, start) => {
      const current = join(folderOfTest(), 'current');
      const { runner, context } = start(current);
      for (const name of ['old', 'new']) {
        deploy(current, name);
        await runOnce(runner);
      }
      expect(context.answers.map(({ text }) => text)).toEqual(['old', 'new']);
    });
  });
});
