import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type JobRequest, MAX_JOB_OUTPUT_BYTES } from '../../../../../src/api/jobs.ts';
import type { JobSpec } from '../../../../../src/features/jobs/config.ts';
import { UnitDirectory } from '../../../../../src/features/jobs/target/unit/directory.ts';
import { isSystemService, type UnitManager } from '../../../../../src/features/jobs/target/unit/systemd.ts';
import { JobUnits } from '../../../../../src/features/jobs/target/unit/units.ts';
import { launchCode } from '../../../../../src/features/jobs/target/unit/wrapper.ts';
import { FOREIGN_UID, needs, OWN_GID, OWN_UID } from '../../../../support/machine.ts';
import { removeFolder } from '../../../../support/remove-folder.ts';

const REQUEST = { id: '20260101-000000-abcdef', job: 'deploy', round: 1, args: [] } as unknown as JobRequest;
const PATH = '/usr/bin:/bin';

/** Runs the wrapper. Also waits for the output reader, which outlives the wrapper and shares its stdout. */
const runWrapper = ({ path }: UnitDirectory): Promise<unknown> =>
  once(
    spawn('/bin/sh', ['./run.sh'], { cwd: path, env: { PATH }, stdio: ['ignore', 'pipe', 'ignore'] }),
    'close',
  );

/** Runs the real wrapper as a child process, in place of systemd. */
function setUp(overrides: Partial<UnitManager> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'reeve-units-'));
  const root = join(folder, 'units');
  const manager: UnitManager = {
    start: async (directory) => void runWrapper(directory),
    stop: async () => undefined,
    stateOf: async () => ({ phase: 'running', pids: [] }),
    ...overrides,
  };
  const units = new JobUnits(root, manager);
  onTestFinished(() => {
    units.close();
    removeFolder(folder);
  });
  const start = (command: string[], environment: Record<string, string> = { PATH }, directory = folder) => {
    const [file = '', ...args] = command;
    const spec = {
      name: 'deploy',
      command,
      shown: '',
      reboot: false,
      timeoutMs: 0,
      stopGraceMs: 0,
    } as unknown as JobSpec;
    return units.start(
      spec,
      REQUEST,
      { file, args, environment, directory, hasSeparateStderr: false },
      Buffer.from('in'),
    );
  };
  const run = async (...what: Parameters<typeof start>) => {
    const result = await start(...what).done;
    if ('refusal' in result) throw new Error(result.refusal);
    return { ...result.end, text: Buffer.from(result.end.output).toString() };
  };
  return { folder, root, units, start, run, next: () => new JobUnits(root, manager) };
}

describe('a script in a unit', needs('/proc'), () => {
  it('gets exactly its environment, arguments and input', async () => {
    const { run } = setUp();
    const odd = `$HOME \${V0} %n 'a' "b" \\ ń\n`;
    expect((await run(['/usr/bin/env'], { "a.b'\\": odd, EMPTY: '' })).text).toBe(`a.b'\\=${odd}\nEMPTY=\n`);
    expect((await run(['sh', '-c', 'printf "[%s]" "$@"; cat', 'sh', odd, '', '-Sa b'])).text).toBe(
      `[${odd}][][-Sa b]in`,
    );
  });

  it.each([
    ['exit 137', { how: 'exited', exitCode: 137 }],
    ['kill -KILL $$', { how: 'signalled', reason: 'signal: killed' }],
    ['kill 0', { how: 'signalled', reason: 'signal: terminated' }],
    ['no-such-program 2>&-', { how: 'exited', exitCode: 127 }],
  ])('reports the exit status of "%s"', async (line, end) => {
    expect(await setUp().run(['sh', '-c', line])).toMatchObject({ ...end, text: '' });
  });

  it.each([
    ['a shutdown', true, 'signalled'],
    ['a power failure', true, 'lost'],
    ['a shutdown', false, 'lost'],
  ])('after %s, with reboot %s, is %s', async (cause, reboot, how) => {
    const { root, next } = setUp({ stateOf: async () => ({ phase: 'over', pids: [] }) });
    const directory = new UnitDirectory(join(root, `reeve-job-${REQUEST.id}-1-0`));
    const facts = { shown: '', file: '', directory: '', ignoresArguments: false, reboot };
    const times = { timeoutMs: 0, stopGraceMs: 0, startUptimeMs: 0 };
    await directory.create({ ...facts, ...times }, { launch: '', epilogue: '', input: Buffer.from('') });
    await directory.revokeLaunch();
    if (cause === 'a shutdown') symlinkSync('success 1.0', join(directory.path, 'ended'));
    expect((await next().adopt(REQUEST)?.done)?.end.how).toBe(how);
  });

  it('cannot be started without its program or its directory', async () => {
    const { run } = setUp();
    await expect(run(['no-such-program'])).rejects.toThrow("program 'no-such-program' not found");
    await expect(run(['true'], { PATH }, '/no/such')).rejects.toThrow("directory '/no/such' does not exist");
  });

  it('keeps the start and the end of a long output in three files', async () => {
    const { run, root } = setUp();
    const { text, cutBytes } = await run(['sh', '-c', 'echo first; head -c 6291456 /dev/zero; echo last']);
    expect([text.slice(0, 6), text.slice(-5), text.length]).toEqual([
      'first\n',
      'last\n',
      MAX_JOB_OUTPUT_BYTES,
    ]);
    expect(cutBytes).toBe(6_291_467 - MAX_JOB_OUTPUT_BYTES + '\n[reeve: output was cut here]\n'.length);
    const names = readdirSync(root, { recursive: true }).map(String);
    expect(names.filter((name) => /output|launch|input/.test(name))).toHaveLength(3);
  });

  it('loses no byte of many small writes at the end of a file', async () => {
    const line = 'head -c 1040000 /dev/zero; for i in $(seq 5000); do echo $i; done';
    const { text } = await setUp().run(['sh', '-c', line]);
    expect(text.slice(text.lastIndexOf('\0') + 1)).toBe(
      Array.from({ length: 5_000 }, (_, i) => `${i + 1}\n`).join(''),
    );
  });

  it('continues if its output cannot be stored, and reports the loss', async () => {
    const { run } = setUp();
    const line = 'cd units/*; mkdir output.1000000001; head -c 2000000 /dev/zero';
    expect(await run(['sh', '-c', line])).toMatchObject({
      exitCode: 0,
      text: expect.stringContaining('[reeve: some output is missing'),
    });
  });

  it('fails instead of being refused if its files cannot be written', async () => {
    const { start, root } = setUp();
    writeFileSync(root, '');
    await expect(start(['true']).done).rejects.toThrow(`cannot write to '${root}'`);
  });

  it('never runs after the agent has reported a refusal', async () => {
    const { start, folder, root } = setUp({ start: () => Promise.reject(new Error('Access denied')) });
    expect(await start(['touch', 'ran']).done).toEqual({ refusal: 'Access denied' });
    await runWrapper(new UnitDirectory(join(root, readdirSync(root)[0] ?? '')));
    expect(existsSync(join(folder, 'ran'))).toBe(false);
  });

  it('is not refused if it has started although the request to systemd has failed', async () => {
    const { run } = setUp({
      start: (directory) => runWrapper(directory).then(() => Promise.reject(new Error())),
    });
    expect(await run(['echo', 'ran'])).toMatchObject({ exitCode: 0, text: 'ran\n' });
  });

  it('is found by the next agent only for its own round', async () => {
    const { run, next } = setUp();
    await run(['sh', '-c', 'exit 3']);
    expect(next().adopt({ ...REQUEST, round: 2 })).toBeUndefined();
    expect((await next().adopt(REQUEST)?.done)?.end).toMatchObject({ how: 'exited', exitCode: 3 });
  });

  it('names the processes that survive a cancellation', async () => {
    const { start } = setUp({
      start: async (directory) => {
        await directory.revokeLaunch();
        script.stop('cancel');
      },
      stateOf: async () => ({ phase: 'over', pids: [42] }),
    });
    const script = start(['true']);
    expect(await script.done).toMatchObject({ end: { how: 'stopped', survivors: [42] } });
  });

  it('does not run a hidden file that every user can change', async () => {
    const { folder } = setUp();
    const file = join(folder, 'deploy.sh');
    writeFileSync(file, 'exit 0');
    const exitWith = async (mode: number) => {
      chmodSync(file, mode);
      const directory = new UnitDirectory(join(folder, `unit-${mode}`));
      const owner = { uid: OWN_UID, gid: OWN_GID };
      const spec = { file: '/bin/sh', args: [file], environment: {}, owner, hasSeparateStderr: false };
      await directory.create({} as never, {
        launch: launchCode(spec, '022', [file]),
        epilogue: '',
        input: Buffer.of(),
      });
      await runWrapper(directory);
      return directory.exit();
    };
    expect(await exitWith(0o644)).toEqual({ type: 'code', code: 0 });
    expect(await exitWith(0o646)).toEqual({
      type: 'error',
      message: expect.stringContaining(`chmod go-w ${file}`),
    });
  });
});

it.each([
  ['0::/system.slice/reeve.service\n', true],
  ['0::/user.slice/user-0.slice/session-1.scope\n', false],
  ['0::/user.slice/user-1000.slice/user@1000.service/app.slice/reeve.service\n', false],
])('recognises whether %j is a system service', (cgroups, isService) => {
  expect(isSystemService({ INVOCATION_ID: '1' }, cgroups)).toBe(isService);
  expect(isSystemService({}, cgroups)).toBe(false);
});

it("neither runs nor deletes files in another user's state directory", needs('root', '/proc'), async () => {
  const { folder, root, units, run } = setUp();
  mkdirSync(join(folder, 'other/data'), { recursive: true });
  symlinkSync(join(folder, 'other'), root);
  chownSync(folder, FOREIGN_UID, 0);
  using remove = vi.spyOn(UnitDirectory.prototype, 'remove');
  units.sweep();
  expect(remove).not.toHaveBeenCalled();
  await expect(run(['true'])).rejects.toThrow(`chown root ${folder}`);
  chownSync(folder, 0, 0);
  expect(await run(['true'])).toMatchObject({ exitCode: 0 });
});
