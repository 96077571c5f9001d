import { afterEach, describe, expect, it, vi } from 'vitest';
import { splitLine } from '../../../../src/cli/argv.ts';
import type { Command, CommandContext } from '../../../../src/cli/command.ts';
import { rejoined, unquoted } from '../../../../src/cli/commands/completion/complete.ts';
import { COMMANDS, commandsBelow, loadCommand } from '../../../../src/cli/commands/index.ts';
import { type FakeWorld, member, run } from '../fake-context.ts';

/** Returns the bash completion candidates at the end of `line`. A trailing space begins a new word. */
async function offered(line: string, world: FakeWorld = {}): Promise<string[]> {
  const { stdout } = await run(['completion', 'bash', '--', ...line.split(' ')], world);
  return stdout.split('\n').slice(0, -1);
}

const MEMBERS: FakeWorld = {
  client: { members: async () => [member('web1'), member('db1', { status: 'failed' })] },
};

describe('completion candidates', () => {
  it('for the first word are the first word of every command, and help', async () => {
    expect(await offered('')).toEqual([...commandsBelow('').map(([word]) => word), 'help']);
    expect(await offered('help re')).toEqual(['reachability', 'recipe', 'reload', 'render', 'restart']);
    expect(await offered('--')).toEqual(['--help', '--version']);
  });

  it.each([
    ['mem', ['members']],
    ['members', ['members']],
    ['config ', ['check', 'schema', 'show']],
    ['help config s', ['schema', 'show']],
    ['config nonsense ', []],
    ['nonsense ', []],
    ['keys -i', ['-install']],
    ['keys --i', ['--install']],
    ['keys -list -l', []],
    ['agent -tags', ['-tags-file']],
    ['tags -set a=b -se', ['-set']],
    ['event deploy -', []],
    ['event -- -', []],
    ['query -format ', ['text', 'json', 'jsonl']],
    ['query -format=js', ['-format=json', '-format=jsonl']],
    ['query --format = js', ['--format=json', '--format=jsonl']],
    ['run -profile w', ['wan']],
    ['run -log-level ', ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERR']],
    ['monitor -log-level n', ['none']],
    ['members -status ', ['alive', 'leaving', 'left', 'failed']],
    ['event -coalesce=', ['-coalesce=true', '-coalesce=false']],
    ['sim -scenario ', [':files']],
    ['sim -report=o', [':files']],
    ['run -event-handler ', [':files']],
    ['run -state-dir ', [':directories']],
    ['config check ', [':files']],
    ['config check one.json t', [':files']],
    ['recipe show ha', ['haproxy']],
    ['recipe show ./m', [':directories']],
    ['recipe test hosts ha', ['haproxy']],
    ['recipe show hosts ha', []],
    ['completion ', ['bash', 'zsh', 'fish']],
    ['handlers r', ['rerun']],
  ])('for %j are %j', async (line, words) => {
    expect(await offered(line)).toEqual(words);
  });

  it('include member names if an agent responds', async () => {
    expect(await offered('force-leave ', MEMBERS)).toEqual(['web1', 'db1']);
    expect(await offered('rtt web1 d', MEMBERS)).toEqual(['db1']);
    expect(await offered('rtt web1 db1 ', MEMBERS)).not.toContain('web1');
    expect(await offered('query -node=w', MEMBERS)).toEqual(['-node=web1']);
    expect(await offered('query -node web1 -node ', MEMBERS)).toEqual(['web1', 'db1']);
  });

  it.each([
    ['handlers log ', ['purge', 'notify.sh']],
    ['handlers dismiss ', ['flush', 'sent']],
    ['handlers dismiss -all p', ['purge']],
    ['handlers rerun purge -lost=f', ['-lost=flush']],
    ['event s', ['sent']],
    ['duty move ', ['vip']],
    ['run-if-owner ', ['vip']],
    ['diff -tag ', ['role=web']],
    ['members -tag=role=w', ['-tag=role=web']],
    ['recipe add haproxy -set rel', ['reload=', 'reload_interval=']],
    ['recipe add nonsense -set ', []],
  ])('for %j include the names of this cluster', async (line, words) => {
    const replies: Record<string, object> = {
      handlers: [
        { name: 'purge', kind: 'classic' },
        { name: 'user=/opt/notify.sh s3cret', kind: 'script' },
      ],
      history: { entries: [{ name: 'sent' }, { name: '$(x)' }] },
      'event-names': { names: ['flush'] },
      duties: { duties: [{ name: 'vip' }] },
    };
    const tags = new Map(Object.entries({ role: 'web', 'reeve.jobs': 'x', odd: 'a b' }));
    const client = {
      call: async (name: string) => replies[name] as never,
      members: async () => [member('web1', { tags })],
    };
    expect(await offered(line, { client })).toEqual(words);
  });

  it('include a one-sentence description for zsh and fish', async () => {
    const { stdout } = await run(['completion', 'zsh', '--', 'force-leave', ''], MEMBERS);
    expect(stdout).toBe('web1\talive\ndb1\tfailed\n');
    const flags = await run(['completion', 'fish', '--', 'keys', '-rpc-a']);
    expect(flags.stdout.split('\n')[0]).toBe('-rpc-addr\tRPC address of the agent: host:port or unix:path');
  });

  it('exclude names that contain shell metacharacters', async () => {
    const names = [
      '$(reboot)',
      'a b',
      "it's",
      '-rf',
      ':files',
      'a\tb',
      '~',
      'good-1.example',
      '*',
      'a;b',
      '`x`',
    ];
    const client = { members: async () => names.map((name) => member(name)) };
    expect(await offered('force-leave ', { client })).toEqual(['good-1.example']);
  });

  it('come from the specified agent, and an unreachable agent is not an error', async () => {
    const asked: unknown[] = [];
    const connect: CommandContext['connect'] = async (flags) => {
      asked.push(flags);
      throw new Error('nobody there');
    };
    expect(await offered('force-leave -rpc-addr=10.0.0.9:7373 -rpc-auth k ', { connect })).toEqual([]);
    expect(asked).toEqual([{ 'rpc-addr': '10.0.0.9:7373', 'rpc-auth': 'k' }]);
  });

  describe('with an agent that does not answer', () => {
    afterEach(() => vi.useRealTimers());

    it('offers nothing after half a second', async () => {
      vi.useFakeTimers();
      const line = offered('force-leave ', { connect: () => new Promise(() => undefined) });
      await vi.waitFor(() => expect(vi.getTimerCount()).toBeGreaterThan(0), 15_000);
      await vi.advanceTimersByTimeAsync(500);
      expect(await line).toEqual([]);
    });
  });
});

describe('the scripts', () => {
  it.each(['bash', 'zsh', 'fish'])('%s completes both names of the program', async (shell) => {
    const { code, stdout } = await run(['completion', shell]);
    expect(code).toBe(0);
    expect(stdout).toMatch(/(?:complete -F \S+|#compdef|complete -c) reeve/);
    expect(stdout).toMatch(/agent$|-c agent /m);
    expect(stdout).not.toMatch(/\beval\b|compgen -W/);
  });

  it.each([
    [[], 'Name a shell: bash, zsh or fish.'],
    [['tcsh'], 'Unknown shell: tcsh'],
    [['bash', 'x'], 'Unexpected argument: x'],
  ])('%j is a usage error', async (words, message) => {
    const { code, stdout, stderr } = await run(['completion', ...words]);
    expect([code, stdout, stderr.split('\n')[0]]).toEqual([1, '', message]);
  });
});

describe('shell words', () => {
  it('that bash split are rejoined as they were typed', () => {
    expect(rejoined(['query', '-format', '=', 'js'])).toEqual(['query', '-format=js']);
    expect(rejoined(['-rpc-addr', '=', '10.0.0.1', ':', '7373', ''])).toEqual([
      '-rpc-addr=10.0.0.1:7373',
      '',
    ]);
    expect(rejoined(['-format', '='])).toEqual(['-format=']);
    expect(rejoined([])).toEqual([]);
  });

  it('have their quotes and escapes removed', () => {
    expect([`'a b'`, `"it's"`, 'a\\ b'].map(unquoted)).toEqual(['a b', 'its', 'a b']);
  });

  it('are parsed like a command line, ignoring errors', () => {
    const table = { n: { type: 'number', describe: '' }, b: { type: 'boolean', describe: '' } } as const;
    expect(splitLine(['-b', '-n=x', '-zz', 'arg', '-n'], table, true)).toMatchObject({
      args: ['arg'],
      pending: 'n',
      isPastFlags: false,
    });
    expect(splitLine(['arg', '-n'], table, false)).toMatchObject({ args: ['arg', '-n'], isPastFlags: true });
  });
});

it.each(Object.keys(COMMANDS))('%s completes exactly the flags that its help lists', async (name) => {
  const { builder } = (await loadCommand(name)) as Command;
  const shown = Object.keys(builder).map((flag) => `-${flag}`);
  expect((await offered(`${name} -`)).sort()).toEqual([...shown, '-help'].sort());
});
