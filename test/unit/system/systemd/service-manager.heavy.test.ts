import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { ServiceManager } from '../../../../src/system/systemd/service-manager.ts';
import { folderOfTest } from '../../../support/folder.ts';

let directory = '';
beforeEach(() => {
  directory = folderOfTest();
  writeFileSync(said(), '');
});

const said = (): string => join(directory, 'said');
const words = (): string[] => readFileSync(said(), 'utf8').split('\n').slice(0, -1);

/** Stands in for `systemd-notify`: keeps what it was told, and where to say it. */
function command(exit: string, version: string): string {
  const file = join(directory, 'notify');
  const versionLine = `[ "$1" != --version ] || exec echo '${version}'`;
  writeFileSync(file, `#!/bin/sh\n${versionLine}\necho "$* $NOTIFY_SOCKET" >> ${said()}\n${exit}\n`, {
    mode: 0o755,
  });
  return file;
}

const manager = (exit: string, watchdogMs: number, version = 'systemd 246 (246.1)'): ServiceManager =>
  new ServiceManager({
    socket: '/run/s',
    watchdogMs,
    searchPath: process.env['PATH'],
    command: command(exit, version),
    retryMs: 1,
  });

const never = (text: string): void => expect.unreachable(text);

describe('a service manager', () => {
  it("is detected from systemd's variables, which child processes do not inherit", () => {
    const env: NodeJS.ProcessEnv = { NOTIFY_SOCKET: '/run/s', WATCHDOG_USEC: '1', WATCHDOG_PID: '1', A: 'b' };
    expect(ServiceManager.take(env)).toBeDefined();
    expect(env).toEqual({ A: 'b' });
    expect(ServiceManager.take(env)).toBeUndefined();
  });

  it('is not notified if the system refuses to start the command, and a warning is logged', async () => {
    const options = { socket: '/run/s', watchdogMs: 0, searchPath: undefined, retryMs: 1 };
    const troubles: string[] = [];
    // Node.js throws at such a name, as it does where memory is short.
    const refused = new ServiceManager({ ...options, command: 'no\0command' });
    await refused.ready((text) => troubles.push(text), new AbortController().signal);
    expect(troubles).toEqual([expect.stringContaining('Cannot notify systemd that the agent is ready')]);
  });

  it('is notified that the agent is ready, and then gets watchdog pings until shutdown', async () => {
    const end = new AbortController();
    await manager('', 5).ready(never, end.signal);
    await vi.waitFor(() => expect(words().length).toBeGreaterThan(3), 5_000);
    end.abort();
    const [first, ...more] = words().sort();
    expect(first).toBe('READY=1 /run/s');
    expect(new Set(more)).toEqual(new Set(['WATCHDOG=1 /run/s']));
  });

  it('gets a watchdog ping from a process that is replaced before its first period ends', async () => {
    await manager('', 600_000).ready(never, AbortSignal.abort());
    await vi.waitFor(() => expect(words()).toEqual(['WATCHDOG=1 /run/s']), 5_000);
  });

  it('without a watchdog is notified once', async () => {
    await manager('', 0).ready(never, new AbortController().signal);
    expect(words()).toEqual(['READY=1 /run/s']);
  });

  it('is notified again after a failed notification, and then the failure is logged', async () => {
    const told: string[] = [];
    await manager('exit 3', 0).ready((text) => told.push(text), new AbortController().signal);
    expect(words()).toHaveLength(3);
    expect(told).toEqual([
      expect.stringContaining(`'${join(directory, 'notify')}' ended with 3. systemd may stop the agent`),
    ]);
  });

  it.each(['systemd 239 (239-82.el8)', 'systemd 245 (245.4-4ubuntu3)', 'unknown'])(
    'repeats READY=1 although the command succeeds if the version is %s',
    async (version) => {
      await manager('', 0, version).ready(never, new AbortController().signal);
      expect(words()).toEqual(Array(10).fill('READY=1 /run/s'));
    },
  );

  it('adds READY=1 to each watchdog ping before systemd 246', async () => {
    const end = new AbortController();
    await manager('', 5, 'systemd 245').ready(never, end.signal);
    await vi.waitFor(() => expect(words()).toContain('READY=1 WATCHDOG=1 /run/s'), 5_000);
    end.abort();
  });

  it.each([
    [{ WATCHDOG_USEC: '60000000' }, 15_000, 3_000],
    [{ WATCHDOG_USEC: '60000000', WATCHDOG_PID: '7' }, 15_000, 3_000],
    [{ WATCHDOG_USEC: '60000000', WATCHDOG_PID: '8' }, 0, 0],
    [{}, 0, 0],
    [{ WATCHDOG_USEC: 'x' }, 0, 0],
    [{ WATCHDOG_USEC: '10' }, 200, 200],
  ])('as PID 7 with %j pings every %i ms, or every %i ms before systemd 246', (env, reliable, lossy) => {
    const taken = ServiceManager.take({ NOTIFY_SOCKET: '/run/s', ...env }, 7);
    expect([taken?.periodMs('reliable'), taken?.periodMs('lossy')]).toEqual([reliable, lossy]);
  });
});
