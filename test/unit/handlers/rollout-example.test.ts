import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { needs, skipWithout } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

/** Tests the logic of rollout.sh with a stand-in for the agent. The README's lab test runs it with real agents. */

const EXAMPLE = join(import.meta.dirname, '../../../handlers-examples/shell/rollout.sh');

/** A rival's value replaces the setting at once, as if it had been set a moment later. */
const REEVE = `#!/bin/sh
cd "$APP_DIR"
[ ! -e down ] || exit 1
echo "$*" >>calls
case "$1 $2" in
  'setting get') cat setting ;;
  'setting set') echo "$5" >setting; [ ! -e rival ] || { cp rival setting; exit 4; } ;;
esac`;
/** Prints, so that it fails without a terminal. A file in the release makes it fail or wait. */
const RELOAD =
  'echo loading; echo "$1" >>loaded; test ! -e current/broken; while [ -e current/slow ]; do sleep 0.05; done';

it('rollout.sh passes shellcheck', needs({ program: 'shellcheck' }), () => {
  expect(execFileSync('shellcheck', [EXAMPLE]).toString()).toBe('');
});

describe.each([['dash'], ['busybox', 'sh']])('rollout.sh in %s', (...shell) => {
  function host() {
    skipWithout({ program: shell[0] }, { program: 'flock' });
    const app = folderOfTest();
    const at = (path: string) => join(app, path);
    for (const folder of ['bin', 'releases/v1', 'releases/v2']) mkdirSync(at(folder), { recursive: true });
    symlinkSync(at('releases/v1'), at('current'));
    writeFileSync(at('bin/reeve'), REEVE, { mode: 0o755 });
    const script = readFileSync(EXAMPLE, 'utf8')
      .replaceAll('/run/', `${app}/`)
      .replace(/^reload_app\(\) .*/m, () => `reload_app() { ${RELOAD}; }`);
    writeFileSync(at('rollout.sh'), script);
    const start = (word: string, variables = {}) => {
      const env = { PATH: `${at('bin')}:${process.env['PATH']}`, APP_DIR: app, ...variables };
      const child = spawn(shell[0], [...shell.slice(1), at('rollout.sh'), word], { env, detached: true });
      onTestFinished(() => void child.stdin.destroy());
      let errors = '';
      child.stderr.on('data', (bytes) => (errors += bytes));
      return { child, ended: once(child, 'close').then(([code]) => ({ code, errors })) };
    };
    const follow = (SERF_EVENT: string, input: string) => {
      const { child, ended } = start('--follow', { SERF_EVENT });
      child.stdin.end(input);
      return ended;
    };
    const read = (path: string) => (existsSync(at(path)) ? readFileSync(at(path), 'utf8') : undefined);
    const write = (path: string, text = '') => writeFileSync(at(path), text);
    return { at, start, follow, read, write, current: () => readlinkSync(at('current')) };
  }

  it('loads a release once, saves it, and sends an event without a payload', async () => {
    const { at, start, read, current } = host();
    for (const _ of [1, 2]) expect((await start('v2').ended).code).toBe(0);
    expect([current(), read('loaded'), read('setting')]).toEqual(['releases/v2', 'v2\n', 'v2\n']);
    expect(read('calls')).toMatch(/^event -wait .* rollout$/m);
    expect(statSync(at('rollout.lock')).mode & 0o077).toBe(0);
  });

  it.each(['..', 'v2/', 'v3'])('changes nothing for the release %j', async (word) => {
    const { start, read } = host();
    expect(await start(word).ended).toEqual({ code: 1, errors: expect.stringContaining('Not deployed') });
    expect([read('loaded'), read('setting')]).toEqual([undefined, undefined]);
  });

  it('restores the previous release if the agent is down', async () => {
    const { start, read, write } = host();
    write('down');
    const { code, errors } = await start('v2').ended;
    expect([code, read('loaded')]).toEqual([1, 'v2\nv1\n']);
    expect(errors).not.toContain('No other host');
  });

  it('restores the exact symlink after a failed reload', async () => {
    const { at, start, read, write, current } = host();
    write('releases/v2/broken');
    expect(await start('v2').ended).toEqual({ code: 1, errors: expect.stringContaining('has its previous') });
    expect([current(), read('loaded'), read('setting')]).toEqual([at('releases/v1'), 'v2\nv1\n', undefined]);
  });

  it('reports that the previous release fails too', async () => {
    const { start, write } = host();
    for (const release of ['v1', 'v2']) write(`releases/${release}/broken`);
    expect(await start('v2').ended).toEqual({
      code: 1,
      errors: expect.stringContaining('fails on this host too'),
    });
  });

  it('leaves no symlink after a failed first deploy', async () => {
    const { at, start, write } = host();
    rmSync(at('current'));
    write('releases/v2/broken');
    expect([(await start('v2').ended).code, existsSync(at('current'))]).toEqual([1, false]);
  });

  it.each(['SIGINT', 'SIGHUP'])(
    'restores the previous release after %s, without its output',
    async (signal) => {
      const { at, start, read, write, current } = host();
      write('releases/v2/slow');
      const { child, ended } = start('v2');
      await until('the reload', () => read('loaded') === 'v2\n');
      child.stdout.destroy();
      child.stderr.destroy();
      process.kill(-child.pid, signal);
      await ended;
      expect([current(), read('loaded'), read('setting')]).toEqual([
        at('releases/v1'),
        'v2\nv1\n',
        undefined,
      ]);
    },
  );

  it('exits with 1 if another rollout has won', async () => {
    const { start, write } = host();
    write('rival', 'v1');
    expect(await start('v2').ended).toEqual({
      code: 1,
      errors: 'Another rollout has replaced v2 with v1.\n',
    });
  });

  it('repeats a failed reload, and marks the host as ready only after the state handler has succeeded', async () => {
    const { at, follow, read, write } = host();
    const input = '{"settings":{"release":"v2"}}';
    write('setting', 'v2');
    write('releases/v2/broken');
    expect((await follow('state', input)).code).toBe(1);
    rmSync(at('releases/v2/broken'));
    expect([(await follow('user', '')).code, read('rollout.ready')]).toEqual([0, undefined]);
    expect([(await follow('state', input)).code, read('rollout.ready')]).toEqual([0, '']);
    expect(read('loaded')).toBe('v2\nv2\n');
  });

  it('marks the host as ready before the first rollout', async () => {
    const { follow, read } = host();
    expect((await follow('state', '{"settings":{}}')).code).toBe(0);
    expect([read('rollout.ready'), read('loaded')]).toEqual(['', undefined]);
  });

  it('keeps the host out after an interrupted first rollout, until the next rollout', async () => {
    const { start, follow, read, write } = host();
    write('unfinished');
    expect([(await follow('state', '{"settings":{}}')).code, read('rollout.ready')]).toEqual([1, undefined]);
    await start('v2').ended;
    await follow('state', '{"settings":{"release":"v2"}}');
    expect(read('rollout.ready')).toBe('');
  });

  it('does not hold the lock while it waits for input', async () => {
    const { start } = host();
    const waiting = start('--follow');
    expect((await start('v2').ended).code).toBe(0);
    waiting.child.stdin.end();
    expect((await waiting.ended).code).toBe(0);
  });
});
