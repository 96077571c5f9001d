import { describe, expect, it } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { VERSION } from '../../../src/base/release.ts';
import type { Command } from '../../../src/cli/command.ts';
import { COMMANDS, commandsBelow, loadCommand, nameOf } from '../../../src/cli/commands/index.ts';
import { programName } from '../../../src/cli/main.ts';
import { run } from './fake-context.ts';

const USAGE = 'Usage: reeve <command>\n\nJoin a cluster and see its members:\n  reeve join ';

describe('the command line', () => {
  it('without a command shows the list on stderr, exit 127', async () => {
    const outcome = await run([]);
    expect(outcome).toMatchObject({ code: 127, stdout: '' });
    expect(outcome.stderr).toContain(USAGE);
  });

  it.each([['-h'], ['--help'], ['-help'], ['help']])('%s shows the list on stdout, exit 0', async (word) => {
    const outcome = await run([word]);
    expect(outcome).toMatchObject({ code: 0, stderr: '' });
    expect(outcome.stdout).toContain(USAGE);
  });

  it('lists every command once in the help, and starts the examples with join', async () => {
    const [list = '', examples] = (await run(['--help'])).stdout.split('Examples:\n');
    expect(list.match(/(?<=^ {2}reeve )\S+/gm)?.sort()).toEqual(commandsBelow('').map(([name]) => name));
    expect(examples).toMatch(/^ {2}reeve join ADDRESS /);
  });

  it('an unknown command names the nearest, exit 127', async () => {
    expect(await run(['membrs', '-x'])).toMatchObject({
      code: 127,
      stdout: '',
      stderr:
        "Unknown command 'membrs'. Did you mean 'reeve members'? For the list of commands, run 'reeve --help'.\n",
    });
  });

  it('an explicitly empty address does not fall back to the local agent', async () => {
    expect(await run(['leave', '-rpc-addr='])).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('dial tcp: missing address; the value of -rpc-addr is empty'),
    });
  });

  it('an unknown command with no close match points to the command list, exit 127', async () => {
    for (const word of ['constructor', 'bogus']) {
      const outcome = await run([word]);
      expect(outcome).toMatchObject({ code: 127, stdout: '' });
      expect(outcome.stderr).toBe(
        `Unknown command '${word}'. For the list of commands, run 'reeve --help'.\n`,
      );
    }
  });

  it.each([[['-v']], [['--version']], [['version']], [['members', '-v']], [['run', '--version', '-h']]])(
    '%j prints the version',
    async (words) => {
      expect(await run(words)).toMatchObject({
        code: 0,
        stdout: `reeve v${VERSION}\nAgent Protocol: 5 (Understands back to: 2)\n`,
        stderr: '',
      });
    },
  );

  it('the version as JSON', async () => {
    expect(JSON.parse((await run(['version', '--json'])).stdout)).toEqual({
      name: 'reeve',
      version: VERSION,
      protocol: { max: 5, min: 2 },
      node: process.versions.node,
    });
  });

  it('the version is that of the package', () => {
    expect(VERSION).toBe(packageJson.version);
  });

  it('a bad flag is named on stderr with the nearest, help follows on stdout, exit 1', async () => {
    const outcome = await run(['members', '-detaild']);
    expect(outcome).toMatchObject({
      code: 1,
      stderr: 'flag provided but not defined: -detaild; did you mean -detailed?\n',
    });
    expect(outcome.stdout).toMatch(/^Usage: reeve members \[options\]\n/);
  });

  it('prints no help after a wrong flag of a command that Serf lacks, even in a pipe', async () => {
    expect(await run(['config', 'show', '-bogus'])).toMatchObject({
      code: 1,
      stdout: '',
      stderr:
        "flag provided but not defined: -bogus\nRun 'reeve config show --help' for examples and options.\n",
    });
  });

  it.each([
    [['members', '-name'], 'flag needs an argument: -name'],
    [['members', '-tag'], 'flag needs an argument: -tag'],
    [['members', '-constructor'], 'flag provided but not defined: -constructor'],
    [['members', '-zz=1', '-yy=2'], 'flags provided but not defined: -zz, yy'],
    [['force-leave', '-x', 'node'], 'flag provided but not defined: -x'],
  ])("%j: yargs errors use Go's wording", async (words, message) => {
    expect(await run(words)).toMatchObject({ code: 1, stderr: `${message}\n` });
  });

  it('on a terminal, points to the help instead of printing it, so that the error stays visible', async () => {
    const outcome = await run(['members', '-detaild'], { screen: { interactive: true } });
    expect(outcome).toMatchObject({ code: 1, stdout: '' });
    expect(outcome.stderr).toMatch(/-detailed\?\nRun 'reeve members --help' for examples and options.\n$/);
  });

  it('a bad value is refused before anything is contacted', async () => {
    const outcome = await run(['query', '-timeout', '5', 'x'], {
      connect: () => Promise.reject(new Error()),
    });
    expect(outcome).toMatchObject({
      code: 1,
      stderr:
        'invalid value "5" for flag -timeout: parse error; give a number with its unit, such as 500ms, 5s or 1m30s\n',
    });
  });

  it('Serf calls the command run agent', () => {
    expect(nameOf(['agent', '-node=x'])).toBe('run');
  });

  it('an internal error is reported as a bug, exit 1', async () => {
    const outcome = await run(['leave'], { connect: () => Promise.reject(new TypeError('oops')) });
    expect(outcome.code).toBe(1);
    expect(outcome.stderr).toContain('Internal error, please report it: TypeError: oops');
  });

  it.each([
    ['/usr/bin/serf', 'serf'],
    ['/usr/bin/reeve', 'reeve'],
    ['/srv/dist/bin/agent.js', 'reeve'],
    ['/srv/bin/agent.ts', 'reeve'],
    ['/tmp/bundle.mjs', 'reeve'],
    [undefined, 'reeve'],
  ])('started as %s it calls itself %s', (path, name) => {
    expect(programName(path)).toBe(name);
  });
});

describe('commands of two words', () => {
  it.each([
    [['config', 'check', '-x'], 'config check'],
    [['config', 'chek'], 'config'],
    [['config'], 'config'],
    [['members', 'check'], 'members'],
    [['constructor'], ''],
    [[], ''],
  ])('%j begins with %j', (words, name) => {
    expect(nameOf(words)).toBe(name);
  });

  it('have a group that says what it is for', () => {
    const groups = Object.keys(COMMANDS).flatMap((name) => (name.includes(' ') ? [name.split(' ')[0]] : []));
    expect(commandsBelow('').map(([word]) => word)).toEqual(expect.arrayContaining(groups));
  });

  it('are listed by their group, exit 127, and 0 where help is asked for', async () => {
    const bare = await run(['config']);
    expect(bare).toMatchObject({ code: 127, stdout: '' });
    expect(bare.stderr).toContain('\n  reeve config check ');
    expect(await run(['config', '-h'])).toMatchObject({ code: 0, stderr: '', stdout: bare.stderr });
    expect(await run(['help', 'config'])).toMatchObject({ code: 0, stderr: '', stdout: bare.stderr });
  });

  it('an unknown one names the nearest, exit 127', async () => {
    expect(await run(['config', 'chek'])).toMatchObject({
      code: 127,
      stdout: '',
      stderr:
        "Unknown command 'config chek'. Did you mean 'reeve config check'? For the list of commands, run 'reeve config --help'.\n",
    });
  });
});

it.each([['--help'], ['recipe -h'], ['config -h']])('agent %s fits 80 columns', async (words) => {
  const { stdout } = await run(words.split(' '));
  expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
});

describe.each(Object.keys(COMMANDS))('help of %s', (name) => {
  it('says what it is, explains every option, has examples and fits 80 columns', async () => {
    const { code, stdout, stderr } = await run([...name.split(' '), '-h']);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    const command = (await loadCommand(name)) as Command;
    expect(stdout.startsWith(`Usage: reeve ${name}`)).toBe(true);
    expect(stdout).toContain('\nExamples:\n');
    expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
    // In one piece, so that it can be copied.
    for (const [line] of command.examples) expect(stdout).toContain(`  reeve ${name} ${line}`.trimEnd());
    for (const [flag, { describe: doc }] of Object.entries(command.builder)) {
      expect(doc, flag).not.toBe('');
      expect(stdout.includes(`\n  -${flag} `), flag).toBe(true);
    }
  });
});
