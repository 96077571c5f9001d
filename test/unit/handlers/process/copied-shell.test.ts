import { readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { cheapestShell } from '../../../../src/handlers/process/job.ts';
import { Launcher } from '../../../../src/handlers/process/launcher.ts';
import { PipePool } from '../../../../src/handlers/process/pipes.ts';
import { until } from '../../../support/until.ts';
import { query, user } from '../../events/samples.ts';
import { realRunner, supervised, supervisedRunner } from '../harness.ts';

const IS_DASH = realpathSync('/bin/sh').endsWith('/dash');

/** Tells of itself what another way to start it could change. */
const SHOW = `#!/bin/sh
echo "$0 $# $*"
env | sort
cat
ls /proc/$$/fd
grep -E '^Sig(Ign|Cgt)' /proc/$$/status
above=$(cut -d' ' -f4 /proc/$$/stat)
tr '\\0' ' ' < /proc/$(cut -d' ' -f4 /proc/$above/stat)/cmdline
exit 7
`;

/** Before a script, it changes nothing but that the script needs a shell of its own. */
const NOTHING = ': $$; ';
/** Before a script, it lets its first run succeed: only the later ones are left to a copy. */
const FIRST_SUCCEEDS = '[ $SERF_USER_LTIME != 1 ] || exit 0; ';

/** What the log tells of a run of `script`, which may name files of a folder made for it. */
async function told(script: string, before = FIRST_SUCCEEDS): Promise<readonly string[]> {
  const { runner, context, folder } = realRunner([`user=${before}${script}`]);
  const executable = { mode: 0o755 };
  writeFileSync(join(folder, 'show'), SHOW, executable);
  writeFileSync(join(folder, 'end'), '#!/bin/sh\necho on; kill $$\n', executable);
  writeFileSync(join(folder, 'all'), '#!/bin/sh\necho on; kill 0; sleep 9\n', executable);
  writeFileSync(join(folder, 'plain'), 'echo "$0" "$@"\n', executable);
  writeFileSync(join(folder, 'locked'), SHOW, { mode: 0o644 });
  writeFileSync(join(folder, 'lost'), '#!/no/such/shell\n', executable);
  writeFileSync(join(folder, 'later'), `#!/bin/sh\n${FIRST_SUCCEEDS}exec "$@"\n`, executable);
  writeFileSync(join(folder, 'once'), '#!/bin/sh\nrm "$0"\n', executable);
  writeFileSync(join(folder, 'own'), SHOW.replace(/^(?:above|tr).*\n/gm, ''), executable);
  for (const n of [1, 2, 3])
    runner.dispatch(user("it's\n$new *", n, { payload: Buffer.from('first\nsecond') }));
  await runner.stop();
  return context.lines.map((line) => line.replaceAll(folder, 'DIR').replaceAll(NOTHING, ''));
}

describe('a script of one line', () => {
  test.each([
    'DIR/show',
    "DIR/show one 'two  $three' \"it's four\" --five=a,b:c %6 > /dev/stderr",
    'DIR/show 2>/dev/null 1>&2',
    'DIR/end',
    'DIR/all',
    'DIR/plain x',
    'DIR/locked',
    'DIR/lost',
    'DIR/none a',
    'DIR',
    'cat',
    'cat /none - 2>&1',
    'cat  /none  2> /dev/null',
    "echo a  'b  c'",
    'printf %s,%s, a b',
    'printf %d x',
    'echo a >> DIR/none/file',
    `DIR/show $SERF_USER_EVENT "$SERF_USER_EVENT $\{SERF_EVENT}" "$SERF_TAG_NONE" $SERF_TAG_NONE`,
    'cat /none && echo a; echo "$SERF_SELF_NAME"; DIR/show > /dev/null',
    'DIR/end ; DIR/end && echo a',
    'echo "$0" $# "$@" $1 $? $! $OPTIND "$IFS" $PS1 $_; shift',
    'while read -r a b; do echo "$b $a"; done | sort -r',
    'case $SERF_EVENT in user) echo "$(cat)" `echo b`;; *) exit 4;; esac',
    'n=$((n + 1)); export N=$n; readonly n; umask; umask 77; pwd; cd DIR; echo * ~; ./show',
    'SERF_EVENT=other; A=1 DIR/show; export -p',
    'f() { echo "$1"; }; f a; no-such-command; cd /none',
    `echo $\{NONE?is missing}; echo b`,
    'echo $((1 / 0))',
    'cat < /none || exit 3',
    'break; continue; ! true',
    'cat & wait; echo a;',
    'echo a # b )',
    'echo a; kill 0; echo b',
    'yes | head -n 1',
    '',
  ])('%s tells the same when a copy of the shell runs it', async (script) => {
    expect(cheapestShell(FIRST_SUCCEEDS + script)).toBe('copy');
    expect(cheapestShell(NOTHING + script)).toBe('new');
    const [copied, own] = await Promise.all([told(script), told(NOTHING + script)]);
    expect(copied.length).toBeGreaterThan(1);
    expect(copied).toEqual(own);
  });

  test.each([
    'echo $$',
    'echo "$$"',
    `echo $\{$}`,
    'echo $-',
    'echo a\nid',
    'echo a \\',
    'cat <<END',
    '. ./file',
    'true&&. ./file',
    'ev"al" "$(cat)"',
    '\\return 3',
    'trap',
    'read a < /proc/self/cmdline',
  ])('needs a shell of its own: %j', (script) => {
    expect(cheapestShell(script)).toBe('new');
  });

  test.each(["echo 'open", 'echo a); (echo b', 'echo a &&', 'if true'])(
    'with a mistake fails each time: %j',
    async (script) => {
      const lines = await told(script);
      expect(lines).toEqual(await told(NOTHING + script));
      expect(lines.filter((line) => line.includes('exit status 2'))).toHaveLength(3);
    },
  );

  test('gets no shell of its own once it has succeeded', async () => {
    const { runner, context, folder } = realRunner(['user=n=1; DIR/above']);
    const above = "#!/bin/sh\ncut -d '' -f2 /proc/$(cut -d' ' -f4 /proc/$$/stat)/cmdline\n";
    writeFileSync(join(folder, 'above'), above, { mode: 0o755 });
    for (const n of [1, 2]) runner.dispatch(user('u', n));
    await runner.stop();
    expect(context.lines.map((line) => /output: (-\w)/.exec(line)?.[1])).toEqual([
      '-c',
      IS_DASH ? '-s' : '-c',
    ]);
  });

  test('has its outputs kept apart, and a timeout', async () => {
    const { runner } = supervisedRunner([
      supervised('cat', { run: `${FIRST_SUCCEEDS}cat - /none` }),
      supervised('sleep', { run: `${FIRST_SUCCEEDS}sleep 30`, timeoutMs: 200 }),
    ]);
    for (const n of [1, 2, 3]) runner.dispatch(user('u', n, { payload: Buffer.from('input') }));
    await runner.stop();
    const runs = ['cat', 'sleep'].flatMap((name) => runner.history.of(name).slice(0, 2));
    expect(runs.map(({ exit, stdout, stderr }) => [exit, stdout, stderr])).toEqual([
      ...Array(2).fill(['exit status 1', 'input\n', 'cat: /none: No such file or directory\n']),
      ...Array(2).fill(['ended after its timeout of 0.2s', '', '']),
    ]);
  });

  test('leaves none of its variables to the next run', async () => {
    const { runner, context } = realRunner([
      'user=echo $SERF_USER_EVENT',
      'query=env | grep SERF_USER; echo "$-"',
    ]);
    for (const n of [1, 2]) runner.dispatch(user('u', n));
    await until(() => runner.units[0]?.status.runs === 2, 'a run by a copy');
    runner.dispatch(query('q'));
    await runner.stop();
    expect(context.lines[0]).toContain('output: u\n');
    expect(context.answers).toEqual([{ id: 1, text: '\n' }]);
  });

  test('is copied where the shell is dash, which can be held to its words', async () => {
    const pool = new PipePool();
    const pipes = { jobs: await pool.take(), reports: await pool.take() };
    const launcher = await Launcher.start({ key: '', directory: undefined, environment: {}, ...pipes });
    onTestFinished(() => {
      launcher?.dismiss();
      pool.close();
    });
    expect(launcher?.copies).toBe(IS_DASH);
  });
});

describe('a single command', () => {
  test.each([
    'DIR/later DIR/own "$SERF_USER_EVENT" $# $0 $? *.none # b',
    'DIR/later DIR/own 2>/dev/null 1>&2',
    'DIR/later DIR/end',
    'DIR/later cat /none - < /dev/stdin',
    'DIR/once',
    'sort -r >&2',
    'DIR/plain x',
    'echo "$SERF_USER_EVENT" a\\\\nb > /dev/stderr',
    'printf %s,%s, a $SERF_USER_LTIME',
  ])('%s tells the same when the launcher itself runs it', async (script) => {
    expect(cheapestShell(script)).toBe('launcher');
    const [itself, own] = await Promise.all([told(script, ''), told(script, NOTHING)]);
    expect(itself.length).toBeGreaterThan(2);
    expect(itself).toEqual(own);
  });

  test.each([
    './a; ./b',
    './a &',
    './a | ./b',
    `echo $\{A=1}`,
    'echo $((a = 1))',
    'echo >&$A',
    'A=./b',
    'cd /',
    'exit 0',
    'read a',
    'umask 77',
    'c\\d /',
  ])('is not %j', (script) => expect(cheapestShell(script)).toBe('copy'));

  test('has its outputs kept apart, and is ended by its timeout', async () => {
    const script = `test $SERF_USER_LTIME != 2 || exec sleep 30\necho out\necho errors >&2\n`;
    const { runner } = supervisedRunner([supervised('sh', { run: '/bin/sh -s', timeoutMs: 500 })]);
    for (const n of [1, 2, 3]) runner.dispatch(user('u', n, { payload: Buffer.from(script) }));
    await runner.stop();
    const [third, second] = runner.history.of('sh');
    expect(second?.exit).toBe('ended after its timeout of 0.5s');
    expect(third).toMatchObject({ exit: 'exit status 0', stdout: 'out\n', stderr: 'errors\n' });
  });
});

test('a script gets every byte of its input, whatever a line begins with', async () => {
  const { runner, folder } = realRunner(['user=cat >> DIR/got']);
  const lines = Array.from({ length: 256 }, (_, first) => Buffer.of(first, 0xc3, 0xa9, 0x0a, first, 0x0a));
  for (const [n, payload] of lines.entries()) runner.dispatch(user('u', n, { payload }));
  await until(() => runner.units[0]?.status.runs === lines.length, 'all runs');
  expect(readFileSync(join(folder, 'got'))).toEqual(Buffer.concat(lines));
});
