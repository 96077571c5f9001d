import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { afterEach, describe, expect, it } from 'vitest';
import { whyNotWritten } from '../../../../../src/features/render/file/swap.ts';
import { compileTemplate } from '../../../../../src/features/render/template/template.ts';
import { type RenderResult, render } from '../../../../../src/features/render/transaction.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';
import { setWritable } from '../../../../support/host/read-only.ts';
import { has, needs } from '../../../../support/machine.ts';
import {
  commands,
  HOSTS_TEMPLATE,
  host,
  outcomeOf,
  put,
  REPLACED,
  run,
  scratch,
  sh,
  spec,
  text,
} from '../samples.ts';

/** These tests cover file metadata, and targets that cannot be replaced by a rename. */

const files = scratch();

/** All `user.` attributes of a file, as getfattr prints them. */
const attributesOf = (path: string): string =>
  execFileSync('getfattr', ['--absolute-names', '--only-values', '-d', path], { encoding: 'utf8' });

describe('replacing a file', () => {
  it.each([
    ['after a rename', {}],
    ['after a failed verification is rolled back', { commands: commands({ verify: ['false'] }) }],
  ])('preserves its extended attributes %s', needs('extended attributes'), async (_how, more) => {
    const target = files.path('f');
    put(target, 'old\n');
    execFileSync('setfattr', ['-n', 'user.reeve', '-v', 'x', target]);
    execFileSync('setfattr', ['-n', 'user.origin', '-v', 'packaged by hand', target]);
    const result = await run(spec(target, more), [host('a', 2)]);
    expect(outcomeOf(result)).toBe('commands' in more ? 'ERR_RENDER_ROLLED_BACK' : REPLACED);
    expect(result.notes).toEqual([]);
    expect(attributesOf(target)).toBe('packaged by handx');
  });

  it(
    'preserves owner, group and mode, also in the staged file and after a rollback',
    needs('/proc'),
    async () => {
      const target = files.path('f');
      put(target, 'old\n');
      if (has('root')) chownSync(target, 4_321, 4_322);
      chmodSync(target, 0o2640);
      const { uid, gid, mode } = statSync(target);
      const check = sh('stat -c "%u %g %a" "$REEVE_STAGED"');
      const failing = commands({ check, verify: ['false'] });
      const back = await run(spec(target, { commands: failing }), [host('a', 2)]);
      expect(back.commands[0]?.stdout).toBe(`${uid} ${gid} ${(mode & 0o7777).toString(8)}\n`);
      expect(statSync(target)).toMatchObject({ uid, gid, mode });
      expect(outcomeOf(await run(spec(target), [host('a', 2)]))).toBe(REPLACED);
      expect(statSync(target)).toMatchObject({ uid, gid, mode });
    },
  );
});

describe('a file that a sandbox has made read-only again', () => {
  it('is reported with the step that makes it writable', () => {
    const system = (code: string) => Object.assign(new Error(`${code}: no`), { code });
    expect(whyNotWritten(system('EROFS'), () => false)).toBe('EROFS: no');
    expect(whyNotWritten(system('EROFS'), () => true)).toMatch(
      /^EROFS: no; the systemd sandbox .* reeve restart -service$/,
    );
    expect(whyNotWritten(system('EPERM'))).toBe('EPERM: no');
  });
});

describe('a target whose directory is read-only', needs('read-only directories'), () => {
  const etc = (): string => files.path('etc');
  const target = (): string => files.path('etc/hosts');
  afterEach(() => setWritable(etc(), true));

  function readOnly(content: string | undefined): void {
    mkdirSync(etc());
    if (content !== undefined) put(target(), content);
    setWritable(etc(), false);
  }

  const rendered = (
    spare: string | undefined,
    more: Parameters<typeof spec>[1] = {},
  ): Promise<RenderResult> =>
    render({
      clock: SYSTEM_CLOCK,
      spec: spec(target(), more),
      template: compileTemplate('test', HOSTS_TEMPLATE),
      self: host('me', 1),
      members: [host('a', 2)],
      env: { PATH: process.env['PATH'] ?? '' },
      spare,
    });

  it('causes an error that includes the fix, and is not changed', async () => {
    readOnly('theirs\n');
    const result = await rendered(undefined, {
      commands: commands({ reload: sh('touch "$REEVE_TARGET.ran"') }),
    });
    expect(outcomeOf(result)).toBe('ERR_RENDER_TARGET');
    expect('error' in result && result.error.message).toMatch(
      /etc\/hosts: .*etc is not writable, .*give the agent's user write access to that directory, or set 'state_dir'/,
    );
    expect([text(target()), readdirSync(etc()), result.commands]).toEqual(['theirs\n', ['hosts'], []]);
  });

  it('causes an error that suggests creating the file if the file is missing', async () => {
    readOnly(undefined);
    const result = await rendered(files.path('spare'));
    expect('error' in result && result.error.message).toMatch(
      /etc\/hosts: it does not exist and cannot be created in .*etc; create an empty file/,
    );
    expect(readdirSync(files.path('spare'))).toEqual([]);
  });

  it('is written in place if a state directory can hold the journal and the staged file', async () => {
    readOnly('theirs\n');
    const { ino, mode } = statSync(target());
    const check = sh('test "$(dirname "$REEVE_STAGED")" = "$0"'.replace('$0', files.path('spare')));
    const result = await rendered(files.path('spare'), { commands: commands({ check, reload: ['true'] }) });
    expect(outcomeOf(result)).toBe('in-place');
    expect([text(target()), statSync(target()).ino, statSync(target()).mode]).toEqual([
      '10.0.0.2 a\n',
      ino,
      mode,
    ]);
    expect([readdirSync(etc()), readdirSync(files.path('spare'))]).toEqual([['hosts'], []]);
  });

  it('is rolled back in place if the reload fails', async () => {
    readOnly('theirs\n');
    const result = await rendered(files.path('spare'), { commands: commands({ reload: ['false'] }) });
    expect(outcomeOf(result)).toBe('ERR_RENDER_ROLLED_BACK');
    expect([text(target()), readdirSync(files.path('spare'))]).toEqual(['theirs\n', []]);
  });

  it('causes an error if the file does not exist yet, even with a journal', async () => {
    readOnly(undefined);
    const result = await rendered(files.path('spare'));
    expect(outcomeOf(result)).toBe('ERR_RENDER_TARGET');
    expect('error' in result && result.error.message).toContain(target());
    expect([existsSync(target()), readdirSync(files.path('spare'))]).toEqual([false, []]);
  });
});
