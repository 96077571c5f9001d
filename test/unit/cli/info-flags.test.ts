import { describe, expect, it, vi } from 'vitest';
import { parseFlags, splitLine, yargsArgs } from '../../../src/cli/argv.ts';
import type { Command } from '../../../src/cli/command.ts';
import { COMMANDS, loadCommand } from '../../../src/cli/commands/index.ts';
import { requestedInfo } from '../../../src/cli/info-flags.ts';
import { run } from './fake-context.ts';

const WORDS = ['-v', '--version', '-version', '-h', '-help', '--help'];

describe('a value that looks like a flag', () => {
  it.each(Object.keys(COMMANDS))('is the value of every text flag of %s', async (name) => {
    const command = (await loadCommand(name)) as Command;
    const { builder } = command;
    expect(requestedInfo(command, ['-h'])).toBe('help');
    for (const [flag, { type, coerce }] of Object.entries(builder)) {
      for (const word of type === 'boolean' ? [] : [...WORDS, '--']) {
        const words = [`-${flag}`, word];
        expect(requestedInfo(command, words)).toBeUndefined();
        if (type === 'number' || coerce !== undefined) continue;
        const values = parseFlags(yargsArgs(splitLine(words, builder, true), builder), builder);
        expect(values?.[flag]).toEqual(type === 'array' ? [word] : word);
      }
    }
  });

  it.each([
    'setting set flags WORD',
    'setting set flags WORD -json',
    'setting set WORD value',
    'settings set flags WORD',
    'maint on WORD',
    'maint on disk WORD',
    'event WORD payload',
    'duty move vip WORD',
    'job run WORD argument',
    'job logs 20300615-120000-k3x9qa WORD',
  ])('fails without contacting the agent in: %s', async (line) => {
    for (const word of WORDS) {
      const connect = vi.fn();
      expect((await run(line.replace('WORD', word).split(' '), { connect })).code).not.toBe(0);
      expect(connect).not.toHaveBeenCalled();
    }
  });

  it.each(['event deploy -v', 'event deploy --help', 'query load -h', 'force-leave -v'])(
    'points to -- in: %s',
    async (line) => {
      const stderr = expect.stringContaining('write -- before the arguments');
      expect(await run(line.split(' '))).toMatchObject({ code: 1, stderr });
    },
  );

  it.each(WORDS)('%s reaches the agent after -- and after a flag', async (word) => {
    const client = { event: vi.fn(async () => undefined), updateTags: vi.fn(async () => undefined) };
    await run(['event', '--', 'deploy', word], { client });
    await run(['tags', '-delete', word], { client });
    expect(client.event).toHaveBeenCalledWith(
      'deploy',
      expect.toSatisfy((bytes) => `${Buffer.from(bytes)}` === word),
      false,
      expect.any(Function),
    );
    expect(client.updateTags).toHaveBeenCalledWith(new Map(), [word]);
  });

  it.each([
    'setting set -h',
    'duty move --help',
    'handlers log -h',
    'help maint on',
    'recipe add haproxy -h',
    'event -rpc-addr x -h',
  ])('is a request for help in: %s', async (line) => {
    expect(await run(line.split(' '))).toMatchObject({ code: 0, stdout: expect.stringMatching(/^Usage:/) });
  });
});

it.each([
  'tags -set x=1 -v',
  'tags --version -set x=1',
  '-v tags -set x=1',
  'job -v run deploy',
  'keys -rotate -v',
  'members -status alive -v',
  'leave -v',
  'restart -v',
  'health -v',
  'config check -v',
  'run -v',
])('does not report success for work that it skips: %s', async (line) => {
  const connect = vi.fn();
  const stderr = expect.stringContaining('Nothing was done');
  expect(await run(line.split(' '), { connect })).toMatchObject({ code: 1, stderr });
  expect(connect).not.toHaveBeenCalled();
});
