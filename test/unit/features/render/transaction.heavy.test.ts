import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  closeSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { MemberInfo } from '../../../../src/events/event.ts';
import type { RenderResult } from '../../../../src/features/render/transaction.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { has, needs } from '../../../support/machine.ts';
import { until } from '../../../support/until.ts';
import { commands, host, outcomeOf, put, REPLACED, run, scratch, sh, spec, text } from './samples.ts';

const files = scratch();
const A = host('a', 2);
const B = host('b', 3);
const FILE_OF_A = '10.0.0.2 a\n';

/** Lists the directory of `path`, so that a test can detect leftover temporary files. */
const beside = (path: string) => readdirSync(dirname(path)).sort();

describe('a render', () => {
  it('creates a file with its mode, and leaves no temporary files', async () => {
    const target = files.path('f');
    expect(outcomeOf(await run(spec(target, { mode: 0o600 }), [A]))).toBe('created');
    expect([text(target), statSync(target).mode & 0o777, beside(target)]).toEqual([FILE_OF_A, 0o600, ['f']]);
  });

  it('neither writes nor reloads if the content is unchanged', async () => {
    const target = files.path('f');
    put(target, FILE_OF_A);
    utimesSync(target, 1, 1);
    const all = commands({ check: sh('false'), reload: sh('false'), verify: sh('false') });
    const result = await run(spec(target, { commands: all }), [A]);
    expect([outcomeOf(result), result.commands, statSync(target).mtimeMs]).toEqual(['unchanged', [], 1_000]);
  });

  it('replaces the inode, and preserves mode and owner', needs('/proc'), async () => {
    const target = files.path('f');
    put(target, 'old');
    if (has('root')) chownSync(target, 1234, 1235);
    chmodSync(target, 0o4751);
    const before = statSync(target);
    expect(outcomeOf(await run(spec(target), [A]))).toBe(REPLACED);
    const { mode, uid, gid, ino, mtimeMs } = statSync(target);
    expect([mode, uid, gid]).toEqual([before.mode, before.uid, before.gid]);
    expect(ino).not.toBe(before.ino);
    expect(mtimeMs).toBeGreaterThanOrEqual(before.mtimeMs);
  });

  it('follows and preserves symlinks, even if their target does not exist yet', async () => {
    const target = files.path('link');
    symlinkSync('second', target);
    symlinkSync(files.path('real'), files.path('second'));
    expect(outcomeOf(await run(spec(target), [A]))).toBe('created');
    expect(outcomeOf(await run(spec(target), [A, B]))).toBe(REPLACED);
    expect([readlinkSync(target), lstatSync(files.path('second')).isSymbolicLink()]).toEqual([
      'second',
      true,
    ]);
    expect(text(files.path('real'))).toBe('10.0.0.2 a\n10.0.0.3 b\n');
  });

  it.each([{}, { reload: sh('true') }])(
    'keeps the hard links of a file, with the commands %j',
    async (given) => {
      const target = files.path('f');
      put(target, 'old\n');
      linkSync(target, files.path('other'));
      expect(outcomeOf(await run(spec(target, { commands: commands(given) }), [A]))).toBe('in-place');
      expect([text(files.path('other')), beside(target)]).toEqual([FILE_OF_A, ['f', 'other']]);
    },
  );

  it('leaves the target unchanged if the check fails', async () => {
    const target = files.path('f');
    put(target, 'old');
    const check = sh('cat "$REEVE_STAGED" > "$REEVE_TARGET.seen"; echo "line 1: bad" >&2; exit 3');
    const result = await run(spec(target, { commands: commands({ check }) }), [A]);
    expect(outcomeOf(result)).toBe('ERR_RENDER_CHECK');
    expect('error' in result && result.error.message).toContain('/bin/sh: exit 3: line 1: bad');
    expect([text(target), text(`${target}.seen`), beside(target)]).toEqual([
      'old',
      FILE_OF_A,
      ['f', 'f.seen'],
    ]);
  });

  it('gives the check the staged file with the mode of the target', needs('/proc'), async () => {
    const target = files.path('f');
    put(target, 'old');
    chmodSync(target, 0o640);
    const check = ['/bin/sh', '-c', 'test "$(stat -c %a "$0")" = 640', '{staged}'];
    expect(outcomeOf(await run(spec(target, { commands: commands({ check }) }), [A]))).toBe(REPLACED);
  });

  it('reloads and verifies after the swap, and reports the result of each', async () => {
    const target = files.path('f');
    const reload = sh('cat "$REEVE_TARGET"; echo "$REEVE_RENDERER $REEVE_SELF_NAME $REEVE_STEP" >&2');
    const result = await run(spec(target, { commands: commands({ reload, verify: ['true'] }) }), [A]);
    expect(result.commands).toMatchObject([
      { step: 'reload', ok: true, outcome: 'ok', stdout: FILE_OF_A, stderr: 'hosts me reload\n' },
      { step: 'verify', ok: true },
    ]);
    expect(beside(target)).toEqual(['f']);
  });

  it.each([
    ['reload', commands({ reload: sh('grep -q old "$REEVE_TARGET"') }), ['reload', 'reload']],
    [
      'verify',
      commands({ reload: ['true'], verify: sh('grep -q old "$REEVE_TARGET"') }),
      ['reload', 'verify', 'reload'],
    ],
  ] as const)('rolls back when its %s fails, and reloads the restored file', async (_step, its, steps) => {
    const target = files.path('f');
    put(target, 'old\n');
    chmodSync(target, 0o640);
    const { ino } = statSync(target);
    const result = await run(spec(target, { commands: its }), [A]);
    expect(outcomeOf(result)).toBe('ERR_RENDER_ROLLED_BACK');
    expect(result.commands.map(({ step }) => step)).toEqual(steps);
    expect([text(target), statSync(target).ino, beside(target)]).toEqual(['old\n', ino, ['f']]);
  });

  it('removes a newly created file on rollback', async () => {
    const target = files.path('f');
    const result = await run(spec(target, { commands: commands({ verify: ['false'] }) }), [A]);
    expect([outcomeOf(result), existsSync(target)]).toEqual(['ERR_RENDER_ROLLED_BACK', false]);
  });

  it('completes the pending reload of an earlier run, even if the content is unchanged', async () => {
    const target = files.path('f');
    put(target, FILE_OF_A);
    put(files.path('.f.reeve-old'), 'old\n');
    put(files.path('.f.reeve-pending'), '');
    const done = await run(spec(target, { commands: commands({ reload: ['true'] }) }), [A]);
    expect([outcomeOf(done), done.commands.length, beside(target)]).toEqual(['confirmed', 1, ['f']]);
  });

  it('rolls back to the last good version instead of an unverified version', async () => {
    const target = files.path('f');
    put(target, 'never verified\n');
    put(files.path('.f.reeve-old'), 'good\n');
    put(files.path('.f.reeve-pending'), '');
    const result = await run(spec(target, { commands: commands({ verify: ['false'] }) }), [A]);
    expect([outcomeOf(result), text(target)]).toEqual(['ERR_RENDER_ROLLED_BACK', 'good\n']);
  });

  it('waits for reload_interval before the reload that follows a rollback', async () => {
    const target = files.path('f');
    const interval = holdTimers(60_000);
    const failing = commands({ reload: ['true'], verify: ['false'] });
    const result = run(spec(target, { commands: failing, reloadIntervalMs: 60_000 }), [A]);
    await interval.expire();
    expect((await result).commands.map(({ step }) => step)).toEqual(['reload', 'verify', 'reload']);
  });

  it('starts again if another program changes the file during the check', async () => {
    const target = files.path('f');
    put(target, '# mine\n');
    const check = sh(
      'test -e "$REEVE_TARGET.once" || { : > "$REEVE_TARGET.once"; echo "# yours" >> "$REEVE_TARGET"; }',
    );
    const block = { begin: '# BEGIN x', end: '# END x', comment: '#', unique: undefined };
    const result = await run(spec(target, { block, commands: commands({ check }) }), [A]);
    expect([outcomeOf(result), result.commands.length]).toEqual([REPLACED, 2]);
    expect(text(target)).toBe(`# mine\n# yours\n# BEGIN x\n${FILE_OF_A}# END x\n`);
  });

  it('does not replace existing content with empty output', async () => {
    const target = files.path('f');
    put(target, 'old\n');
    expect(outcomeOf(await run(spec(target), []))).toBe('ERR_RENDER_EMPTY');
    expect(text(target)).toBe('old\n');
  });

  it('lists only one of several names that differ only in case, if names are case-insensitive', async () => {
    const target = files.path('f');
    const members = ['DB1', 'db1'].map((name, index) => host(name, index + 1));
    const result = await run(spec(target, { unique: 'name' }), members);
    expect(text(target)).toBe('10.0.0.2 db1\n');
    expect('leftOut' in result && result.leftOut.map(({ name }) => name)).toEqual(['DB1']);
    await run(spec(target), members);
    expect(text(target)).toBe('10.0.0.1 DB1\n10.0.0.2 db1\n');
  });

  it.each([
    ['is a directory', () => files.path('')],
    ['is in a missing directory', () => files.path('nowhere/f')],
    ['is a device', () => '/dev/null'],
  ])('fails if its target %s', async (_title, target) => {
    const result = await run(spec(target()), [A]);
    expect(outcomeOf(result)).toBe('ERR_RENDER_TARGET');
  });

  it('keeps the new file if the agent stops during verify', async () => {
    const [target, started] = [files.path('f'), files.path('started')];
    put(target, 'old');
    const stop = new AbortController();
    const steps = commands({ reload: sh('true'), verify: sh(`touch '${started}'; sleep 60`) });
    const result = run(spec(target, { commands: steps }), [A], undefined, { signal: stop.signal });
    await until('verify to start', () => existsSync(started));
    stop.abort();
    expect([outcomeOf(await result), text(target)]).toEqual(['ERR_RENDER_STOPPED', FILE_OF_A]);
  });
});

describe('root in a directory of another user', needs('root'), () => {
  it.each([
    ['of the target', 'f', 'ERR_RENDER_TARGET'],
    ['of the staged copy', '.f.reeve-new', 'created'],
  ])('does not write through a symlink at the path %s', async (_title, name, outcome) => {
    put(files.path('secret'), 'of root');
    mkdirSync(files.path('theirs'));
    chownSync(files.path('theirs'), 65_534, 65_534);
    symlinkSync(files.path('secret'), files.path(`theirs/${name}`));
    expect(outcomeOf(await run(spec(files.path('theirs/f')), [A]))).toBe(outcome);
    expect(text(files.path('secret'))).toBe('of root');
  });

  it('replaces a file that has a hard link, because it must not be overwritten', async () => {
    const target = files.path('theirs/f');
    mkdirSync(files.path('theirs'));
    chownSync(files.path('theirs'), 65_534, 65_534);
    put(target, 'old\n');
    linkSync(target, files.path('snapshot'));
    const result = await run(spec(target, { commands: commands({ reload: sh('true') }) }), [A]);
    expect(outcomeOf(result)).toBe('replaced');
    expect([text(target), text(files.path('snapshot'))]).toEqual([FILE_OF_A, 'old\n']);
  });
});

describe('a file that a container mounts', needs('mount namespaces'), () => {
  async function container(source: string) {
    const script = 'mount --bind "$0" "$0" && echo && exec cat';
    const child = spawn('unshare', ['-m', 'sh', '-c', script, source]);
    onTestFinished(() => void child.kill());
    await once(child.stdout, 'data');
    return () => Promise.all([once(child, 'exit'), child.kill()]);
  }

  it('keeps its inode through a change and a rollback, until the container has exited', async () => {
    const target = files.path('f');
    put(target, 'old\n');
    const { ino } = statSync(target);
    const stop = await container(target);
    expect(outcomeOf(await run(spec(target), [A]))).toBe('in-place');
    const failing = spec(target, { commands: commands({ verify: sh('exit 1') }) });
    expect(outcomeOf(await run(failing, [B]))).toBe('ERR_RENDER_ROLLED_BACK');
    expect([statSync(target).ino, text(target)]).toEqual([ino, FILE_OF_A]);
    await stop();
    expect(outcomeOf(await run(spec(target), [B]))).toBe('replaced');
  });

  it('keeps its inode in a rollback if the container has started during the reload', async () => {
    const [target, started] = [files.path('f'), files.path('started')];
    put(target, 'old\n');
    const verify = sh(`until [ -e ${started} ]; do sleep 0.02; done; exit 1`);
    const result = run(spec(target, { commands: commands({ verify }) }), [A]);
    await until(() => text(target) === FILE_OF_A);
    await container(target);
    const { ino } = statSync(target);
    put(started, '');
    expect(outcomeOf(await result)).toBe('ERR_RENDER_ROLLED_BACK');
    expect([statSync(target).ino, text(target)]).toEqual([ino, 'old\n']);
  });

  it('is still replaced if only its directory is mounted', async () => {
    const target = files.path('f');
    put(target, 'old\n');
    await container(dirname(target));
    expect(outcomeOf(await run(spec(target), [A]))).toBe('replaced');
  });
});

describe('a file that is written in place', () => {
  it('keeps its inode when it changes, and when a failed check rolls it back', async () => {
    const target = files.path('f');
    put(target, 'old\n');
    const { ino } = statSync(target);
    expect(outcomeOf(await run(spec(target, { inPlace: true }), [A]))).toBe('in-place');
    const written = text(target);
    expect(written).not.toBe('old\n');
    const verify = commands({ verify: sh('exit 1') });
    const result = await run(spec(target, { inPlace: true, commands: verify }), [A, B]);
    expect(outcomeOf(result)).toBe('ERR_RENDER_ROLLED_BACK');
    expect([text(target), statSync(target).ino]).toEqual([written, ino]);
  });
});

describe('a managed block', () => {
  const block = { begin: '# BEGIN x', end: '# END x', comment: '#', unique: 'name' };

  it.each([
    [
      'with the old block',
      '# mine\n# BEGIN x\n10.0.0.9 z\n# END x\n',
      '# mine\n# BEGIN x\n10.0.0.9 z\n# END x\n# yours\n',
    ],
    ['without a block', '# mine\n', '# mine\n# yours\n'],
    ['that did not exist', undefined, '# yours\n'],
  ])(
    'that is rolled back keeps a line that was added in the meantime, in a file %s',
    async (_title, before, after) => {
      const target = files.path('f');
      if (before !== undefined) put(target, before);
      const verify = sh('echo "# yours" >> "$REEVE_TARGET"; exit 1');
      const result = await run(spec(target, { block, commands: commands({ verify }) }), [A]);
      expect([outcomeOf(result), text(target)]).toEqual(['ERR_RENDER_ROLLED_BACK', after]);
    },
  );

  it('is not written while another process writes the file', async () => {
    const target = files.path('f');
    put(target, '');
    const others = {
      quiet: async () => 'everything is gone',
      wrote: () => undefined,
      mayBeContinued: async () => false,
    };
    const result = await run(spec(target, { block }), [A], undefined, { others });
    expect('error' in result && [result.error.code, result.error.message]).toEqual([
      'ERR_RENDER_FOREIGN',
      `${target}: everything is gone`,
    ]);
    expect(text(target)).toBe('');
  });

  it("is written in place while another process has the file open, and preserves that process's later writes", async () => {
    const target = files.path('f');
    const theirs = openSync(target, 'w');
    const say = (line: string) => writeSync(theirs, line);
    const others = { quiet: async () => undefined, wrote: () => undefined, mayBeContinued: async () => true };
    const write = async (members: readonly MemberInfo[], before?: RenderResult) => {
      const overwritten = before && 'overwritten' in before ? before.overwritten : undefined;
      return await run(spec(target, { block }), members, undefined, { others, overwritten });
    };
    say('1.2.3.4 one\n');
    const first = await write([A]);
    const second = await write([A, B], first);
    say('1.2.3.5 two\n');
    const third = await write([A], second);
    expect([first, second, third].map(outcomeOf)).toEqual(['in-place', 'in-place', 'in-place']);
    say('1.2.3.6 three-in-one-line-that-is-longer-than-all-of-the-block-that-stands-there-by-now\n');
    closeSync(theirs);
    await write([A, B], third);
    expect(text(target).split('\n')).toEqual([
      '1.2.3.4 one',
      '1.2.3.5 two',
      '1.2.3.6 three-in-one-line-that-is-longer-than-all-of-the-block-that-stands-there-by-now',
      '# BEGIN x',
      '10.0.0.2 a',
      '10.0.0.3 b',
      '# END x',
      '',
    ]);
  });

  it('preserves unmanaged bytes, and omits members that an unmanaged line already names', async () => {
    const target = files.path('f');
    put(target, '1.2.3.4 B # a\n\xff\n');
    const result = await run(spec(target, { block }), [A, B]);
    expect(text(target)).toBe(`1.2.3.4 B # a\n\xff\n# BEGIN x\n${FILE_OF_A}# END x\n`);
    expect('leftOut' in result && result.leftOut).toEqual([
      { name: 'b', why: 'a line outside the block already has "b"' },
    ]);
  });

  it('lists one of several members whose names differ only in case: the lowercase one, otherwise the first', async () => {
    const target = files.path('f');
    const names = ['DB1', 'Db1', 'db1', 'WEB', 'Web'];
    const result = await run(
      spec(target, { block }),
      names.map((name, index) => host(name, index + 1)),
    );
    expect(text(target)).toBe('# BEGIN x\n10.0.0.3 db1\n10.0.0.4 WEB\n# END x\n');
    expect('leftOut' in result && result.leftOut.map(({ name, why }) => `${name}: ${why}`)).toEqual([
      'DB1: another member has the same name: "db1"',
      'Db1: another member has the same name: "db1"',
      'Web: another member has the same name: "WEB"',
    ]);
  });

  it('omits a member that produces a marker line, and rejects a template that contains a marker line', async () => {
    const target = files.path('f');
    const names = '{% for m in members %}\n{{ m.name }}\n{% endfor %}\n';
    const result = await run(spec(target, { block }), [A, host('# END x', 4), B], names);
    expect(text(target)).toBe('# BEGIN x\na\nb\n# END x\n');
    expect('leftOut' in result && result.leftOut).toEqual([
      { name: '# END x', why: 'it produces a line that equals a block marker' },
    ]);
    expect(outcomeOf(await run(spec(target, { block }), [A], `${names}# END x\n`))).toBe('ERR_RENDER_BLOCK');
  });

  it('is not written if its markers are damaged', async () => {
    const target = files.path('f');
    put(target, '# BEGIN x\n');
    expect(outcomeOf(await run(spec(target, { block }), [A]))).toBe('ERR_RENDER_BLOCK');
    expect(text(target)).toBe('# BEGIN x\n');
  });

  it('can be created empty, but an existing block is not emptied', async () => {
    const target = files.path('f');
    put(target, 'x\n');
    expect(outcomeOf(await run(spec(target, { block }), []))).toBe(REPLACED);
    await run(spec(target, { block }), [A]);
    expect(outcomeOf(await run(spec(target, { block }), []))).toBe('ERR_RENDER_EMPTY');
  });
});

it.each([
  ['the rest of the file lists every member', 'name', ['a'], REPLACED],
  ['another member would be missing', 'name', ['a', 'b'], 'ERR_RENDER_EMPTY'],
  ['there is no member', 'name', [], 'ERR_RENDER_EMPTY'],
  ['there is no member and no unique field', undefined, [], 'ERR_RENDER_EMPTY'],
])('empties a block only if that loses no member: %s', async (_, unique, names, outcome) => {
  const target = files.path('f');
  put(target, '10.0.0.2 a\n# BEGIN x\n10.0.0.9 z\n# END x\n');
  const block = { begin: '# BEGIN x', end: '# END x', comment: '#', unique };
  const members = names.map((name, at) => host(name, at + 2));
  expect(outcomeOf(await run(spec(target, { block }), members, ''))).toBe(outcome);
});
