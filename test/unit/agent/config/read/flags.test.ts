import { describe, expect, it } from 'vitest';
import {
  configPaths,
  layerFromEnvironment,
  layerFromFlags,
} from '../../../../../src/agent/config/read/flags.ts';
import { CONFIG_KEYS, CONFIG_TABLE, specOf } from '../../../../../src/agent/config/table/table.ts';
import { runFlags } from '../../../../../src/cli/commands/run.ts';
import { givenFlags } from '../../../../support/given-flags.ts';

const layerOf = (...words: string[]) => layerFromFlags(CONFIG_TABLE, givenFlags(words));

function valuesOf(...words: string[]): Record<string, unknown> {
  return Object.fromEntries(layerOf(...words).map(({ key, value }) => [key, value]));
}

describe('flags', () => {
  it('exist for every key of the table that names one, each once', () => {
    const names = Object.keys(runFlags());
    const expected = CONFIG_KEYS.flatMap((key) => specOf(key).flag ?? []);
    expect(names).toEqual(['config-file', 'config-dir', ...expected]);
    expect(new Set(names).size).toBe(names.length);
  });

  it('name files and directories in the order of the command line', () => {
    expect(configPaths(givenFlags(['-config-dir=d', '-node=n', '-config-file=f', '-config-dir=e']))).toEqual([
      'd',
      'f',
      'e',
    ]);
  });

  it('stand under headings', () => {
    expect(Object.values(runFlags()).filter(({ group }) => group === ':')).toEqual([]);
  });

  it.each([
    ['-node=a', { node_name: 'a' }],
    ['-retry-max=3', { retry_max_attempts: 3 }],
    ['-retry-max=0x10', { retry_max_attempts: 16 }],
    ['-replay=T', { replay_on_join: true }],
    ['-replay=0', { replay_on_join: false }],
    ['-disable-compression', { enable_compression: false }],
    ['-disable-compression=false', { enable_compression: true }],
    ['-retry-interval=1m30s', { retry_interval: 90_000 }],
    ['-handler-timeout=0', { handler_timeout: 0 }],
    ['-mdns-disable-ipv6', { 'mdns.disable_ipv6': true }],
  ])('%s is read', (word, expected) => {
    expect(valuesOf(word)).toEqual(expected);
  });

  it('that may be repeated collect, others keep their last value', () => {
    expect(valuesOf('-join=a', '-node=x', '-join=b', '-node=y', '-tag=k=1', '-tag=l=')).toEqual({
      node_name: 'y',
      start_join: ['a', 'b'],
      tags: new Map([
        ['k', '1'],
        ['l', ''],
      ]),
    });
  });

  it('record their source', () => {
    expect(layerOf('-iface=lo')[0]?.origin).toEqual({ source: 'flag', at: '-iface' });
  });

  it('with an empty duration count as absent, even if 0 has a meaning', () => {
    expect(valuesOf('-handler-timeout=', '-retry-interval=')).toEqual({});
  });

  it.each([
    ['-retry-max=x', 'invalid value "x" for flag -retry-max: parse error'],
    [
      '-retry-max=9999999999999999',
      'invalid value "9999999999999999" for flag -retry-max: value out of range',
    ],
    ['-protocol=1.5', 'invalid value "1.5" for flag -protocol: parse error'],
    ['-replay=maybe', 'invalid boolean value "maybe" for -replay: parse error'],
    ['-tag=foo', "Error: Invalid tag: 'foo'"],
    ['-tag==bar', "Error: Invalid tag: '=bar'"],
    ['-tag=', "Error: Invalid tag: ''"],
    ['-retry-interval=5', 'Error: time: missing unit in duration "5"'],
    ['-broadcast-timeout=abc', 'Error: time: invalid duration "abc"'],
    ['-bogus=1', 'flag provided but not defined: -bogus'],
  ])('%s is refused with the text of Serf', (word, text) => {
    expect(() => layerOf(word)).toThrow(expect.objectContaining({ message: text }));
  });

  it('are judged in the order of Serf: numbers, then tags, then durations', () => {
    expect(() => layerOf('-retry-interval=5', '-tag=foo', '-retry-max=x')).toThrow('parse error');
    expect(() => layerOf('-retry-interval=5', '-tag=foo')).toThrow('Invalid tag');
  });
});

describe('the environment', () => {
  it('sets the keys that have an environment variable', () => {
    expect(layerFromEnvironment(CONFIG_TABLE, { REEVE_RPC_AUTH: 'k', REEVE_OTHER: 'x' })).toEqual([
      { key: 'rpc_auth', value: 'k', origin: { source: 'environment', at: 'REEVE_RPC_AUTH' } },
    ]);
  });
});
