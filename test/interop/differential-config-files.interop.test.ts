import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runAgent } from '../../src/agent/agent.ts';
import { SignalQueue } from '../../src/agent/signals.ts';
import { folderOfFile } from '../support/folder.ts';
import { givenFlags } from '../support/given-flags.ts';
import { describeWithSerf, SERF_BIN } from '../support/interop.ts';
import { processHost } from '../support/process-host.ts';
import { until } from '../support/until.ts';

/** Gives the same configuration to Serf and reeve, and expects both to accept or reject it with the same output. */

const directory = folderOfFile();

const REAL = '127.119.0.1';
const OURS = '127.119.0.2';
const READY = '==> Log data will now stream in as it occurs:';
/** The timeout allows for a slow start on a busy machine. */
const START_MS = 20_000;

/** The output of an agent before its log begins, with the addresses normalized. */
interface Start {
  readonly accepted: boolean;
  readonly lines: readonly string[];
}

let count = 0;

/** Writes the files of a test case to a new folder that both agents use. FOLDER is the placeholder for its path. */
function prepared(files: Readonly<Record<string, unknown>>): string {
  count += 1;
  const folder = join(directory, String(count));
  mkdirSync(folder);
  for (const [name, content] of Object.entries(files)) {
    const text = typeof content === 'string' ? content : JSON.stringify(content);
    writeFileSync(join(folder, name), text.replaceAll('FOLDER', folder), { mode: 0o600 });
  }
  return folder;
}

function usual(ip: string, words: readonly string[], folder: string): string[] {
  const given = words.map((word) => word.replaceAll('FOLDER', folder));
  const own = (flag: string, value: string): string[] =>
    given.some((word) => word.startsWith(`${flag}=`)) ? [] : [`${flag}=${value}`];
  return [...own('-bind', ip), `-rpc-addr=${ip}:7373`, ...given];
}

function start(accepted: boolean, text: string, ip: string): Start {
  const before = text.split(`${READY}\n`)[0] ?? '';
  const lines = before.split('\n').filter((line) => line.trim() !== '');
  return { accepted, lines: lines.map((line) => line.replaceAll(ip, 'IP').trim()) };
}

async function real(words: readonly string[], folder: string): Promise<Start> {
  const child = spawn(SERF_BIN ?? 'serf', ['agent', ...usual(REAL, words, folder)]);
  let text = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
      if (text.includes(READY)) child.kill('SIGKILL');
    });
  }
  await new Promise((resolve) => child.once('close', resolve));
  return start(text.includes(READY), text, REAL);
}

async function ours(words: readonly string[], folder: string): Promise<Start> {
  const lines: string[] = [];
  const signals = new SignalQueue();
  const writer = { line: (text: string) => lines.push(text) > 0, flush: () => Promise.resolve() };
  const code = runAgent(
    givenFlags(usual(OURS, words, folder)),
    processHost({ env: { XDG_RUNTIME_DIR: folder, REEVE_PLAIN: '1' }, out: writer, signals: () => signals }),
  );
  let hasEnded = false;
  const ended = code.finally(() => {
    hasEnded = true;
  });
  await until('the agent to start or exit', () => hasEnded || lines.includes(READY), START_MS);
  const accepted = lines.includes(READY);
  signals.push('SIGTERM');
  await ended;
  return start(accepted, lines.join('\n'), OURS);
}

type Files = Readonly<Record<string, unknown>>;

interface Case {
  readonly title: string;
  readonly files: Files;
  readonly words: readonly string[];
}

const FILE = '-config-file=FOLDER/c.json';
const several = (title: string, files: Files, ...words: string[]): Case => ({ title, files, words });
const one = (title: string, config: unknown, ...words: string[]): Case =>
  several(title, { 'c.json': config }, FILE, ...words);
const KEY = Buffer.alloc(32, 7).toString('base64');

const ACCEPTED: readonly Case[] = [
  one('all Serf keys in one file', {
    node_name: 'n',
    disable_coordinates: true,
    tags: { a: 'b', role: 'web' },
    bind: REAL,
    advertise: '10.1.2.3:7777',
    encrypt_key: KEY,
    log_level: 'debug',
    rpc_auth: 'secret',
    protocol: 4,
    replay_on_join: true,
    query_response_size_limit: 2048,
    query_size_limit: 2048,
    user_event_size_limit: 600,
    start_join: [],
    event_handlers: ['member-join=true', 'true'],
    profile: 'wan',
    snapshot_path: 'FOLDER/snapshot',
    leave_on_terminate: true,
    skip_leave_on_interrupt: true,
    discover: '',
    interface: '',
    reconnect_interval: '20s',
    reconnect_timeout: '1h',
    tombstone_timeout: '1h',
    disable_name_resolution: true,
    enable_syslog: false,
    syslog_facility: 'LOCAL1',
    retry_join: [],
    retry_max_attempts: 3,
    retry_interval: '5s',
    rejoin_after_leave: true,
    enable_compression: true,
    statsite_addr: '127.119.0.9:8125',
    statsd_addr: '127.119.0.9:8125',
    broadcast_timeout: '7s',
  }),
  one('keys in upper or mixed case', { Node_Name: 'n', PROFILE: 'local' }),
  one('null values', { node_name: null, tags: null, start_join: null, profile: 'local' }),
  one('an empty object', {}),
  one('text after the object', '{"profile": "local"} trailing'),
  one('duplicate keys', '{"profile": "lan", "profile": "wan", "start_join": ["x"], "start_join": []}'),
  one('a flag that overrides a file', { profile: 'wan', node_name: 'file' }, '-profile=local', '-node=flag'),
  one('an empty flag for a key in a file', { profile: 'wan', node_name: 'file' }, '-profile=', '-node='),
  one('a role', { role: 'web' }),
  one('intervals that are too low', { retry_interval: '10ms', broadcast_timeout: '10ms' }),
  one('a rejoin without a snapshot', { rejoin_after_leave: true }),
  one('compression switched off', { enable_compression: true }, '-disable-compression'),
  one('an advertised address without a port', { advertise: '10.1.2.3' }),
  one('a duration of zero, which is ignored', { retry_interval: '0', broadcast_timeout: '0s' }),
  one('an empty tags file', { tags_file: 'FOLDER/tags.json' }),
  one('a negative protocol, which is ignored', { protocol: -1 }),
  several(
    'the files of a directory in name order',
    { '2.json': { node_name: 'two' }, '1.json': { node_name: 'one', profile: 'wan' }, 'a.txt': 'no' },
    '-config-dir=FOLDER',
  ),
  several(
    'files in command-line order',
    { 'a.json': { node_name: 'a' }, b: { node_name: 'b' } },
    '-config-file=FOLDER/b',
    '-config-file=FOLDER/a.json',
  ),
  several('a keyring', { 'c.json': { keyring_file: 'FOLDER/keys.json' }, 'keys.json': [KEY] }, FILE),
];

const REFUSED: readonly Case[] = [
  one('an unknown log level', { log_level: 'foo' }),
  one('an unknown profile', { profile: 'foo' }),
  one('an invalid bind address', {}, '-bind=127.0.0.1:x:y'),
  one('an invalid advertised address', { advertise: '1.2.3.4:5:6' }),
  one('an unknown interface', { interface: 'nope0' }),
  one('an invalid event handler', { event_handlers: ['bogus=x'] }),
  one('a key that is not valid base64', { encrypt_key: '!!!' }),
  one('a key of the wrong length', { encrypt_key: 'AAAA' }),
  one('a key and a keyring', { encrypt_key: KEY, keyring_file: 'FOLDER/none.json' }),
  one('a keyring that is missing', { keyring_file: 'FOLDER/none.json' }),
  one('tags and a tags file', { tags: { a: 'b' }, tags_file: 'FOLDER/t.json' }),
  one('a role and a tags file', { role: 'b', tags_file: 'FOLDER/t.json' }),
  one('an unsupported protocol version', { protocol: 9 }),
  one('tags that are too big', { tags: { a: 'x'.repeat(600) } }),
  one('an event size limit that is too high', { user_event_size_limit: 10_000 }),
  one('a tag flag without a value', {}, '-tag=foo'),
  one('a duration flag without a unit', {}, '-retry-interval=5'),
  several('a file that is missing', {}, '-config-file=FOLDER/none.json'),
];

/** Both agents reject these files. reeve adds locations and hints below the first line of the error. */
const UNREADABLE: readonly Case[] = [
  one('an unknown key', { bogus: 1 }),
  one('a number instead of a string', { node_name: 5 }),
  one('a string instead of a list', { event_handlers: 'x' }),
  one('a string instead of a number', { protocol: '5' }),
  one('a list of objects', { start_join: [{}] }),
  one('a list at the top level', []),
  one('a truncated object', '{"a":'),
  one('a duration without a unit', { retry_interval: '5' }),
];

describeWithSerf('given the same configuration, Serf and reeve', () => {
  const both = ({ files, words }: Case) => {
    const folder = prepared(files);
    return Promise.all([real(words, folder), ours(words, folder)]);
  };

  describe('accept', () => {
    it.each(ACCEPTED)('$title, and print the same startup output', async (given) => {
      const [theirs, mine] = await both(given);
      expect(theirs.accepted).toBe(true);
      // The note about the order of several entries is the only intended difference.
      const lines = mine.lines.filter((line) => !line.includes("Set 'serial_event_handlers'"));
      expect({ ...mine, lines }).toEqual(theirs);
    });
  });

  describe('refuse', () => {
    it.each(REFUSED)('$title, with the same message', async (given) => {
      const [theirs, mine] = await both(given);
      expect(theirs.accepted).toBe(false);
      expect(mine.accepted).toBe(false);
      expect(mine.lines.at(-1)?.replace(/; did you mean .*/, '')).toBe(theirs.lines.at(-1));
    });

    it.each(UNREADABLE)('$title, and reeve reports the location', async (given) => {
      const [theirs, mine] = await both(given);
      expect([theirs.accepted, mine.accepted]).toEqual([false, false]);
      expect(mine.lines.join('\n')).toMatch(/c\.json:\d/);
    });
  });
});
