import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  addressesIn,
  expandSources,
  isSource,
  lookUpService,
  MAX_SERVICE_RECORDS,
  MAX_SOURCE_BYTES,
  runSource,
  type ServiceLookup,
  searching,
} from '../../../../src/features/discovery/sources.ts';
import { folderOfFile } from '../../../support/folder.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { alive } from '../../handlers/harness.ts';

const folder = folderOfFile();
const pipe = join(folder, 'pipe');
execFileSync('mkfifo', [pipe]);

const options = { signal: new AbortController().signal, env: { PATH: process.env.PATH, SEED: '10.9.9.9' } };
const srv =
  (records: Awaited<ReturnType<ServiceLookup>>): ServiceLookup =>
  () =>
    Promise.resolve(records);

function fileOf(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

describe('join sources', () => {
  it.each([
    ['10.0.0.1', false],
    ['file.example.org:7946', false],
    ['node/10.0.0.1', false],
    ['srv+_serf._tcp.example.org', true],
    ['file:/etc/seeds', true],
    ['exec:seeds', true],
  ])('%s is a source: %s', (entry, expected) => {
    expect(isSource(entry)).toBe(expected);
  });

  it('expand to their current addresses, in order and without duplicates', async () => {
    const path = fileOf('seeds', '10.0.0.2\n# old: 10.0.0.9\n\n 10.0.0.3:7000 # the third \n10.0.0.1\n');
    const entries = ['10.0.0.1', `file:${path}`, 'exec:echo $SEED'];
    expect(await expandSources(entries, options)).toEqual({
      addresses: ['10.0.0.1', '10.0.0.2', '10.0.0.3:7000', '10.9.9.9'],
      problems: [],
    });
    writeFileSync(path, '10.0.0.4\n');
    expect((await expandSources([`file:${path}`], options)).addresses).toEqual(['10.0.0.4']);
  });

  it('a failing source is reported and does not affect the others', async () => {
    const { addresses, problems } = await expandSources(['10.0.0.1', `file:${folder}/none`], options);
    expect(addresses).toEqual(['10.0.0.1']);
    expect(problems).toEqual([
      expect.stringMatching(/^Failed to get join addresses from file:.*none: ENOENT: no such file/),
    ]);
  });

  it.each([
    ['file:', /nothing follows 'file:'/],
    [`file:${folder}`, /is not a regular file/],
    [`file:${pipe}`, /is not a regular file/],
    ['exec:exit 3', /exit code 3/],
    ['exec:echo broken >&2; exit 1', /exit code 1: broken/],
    ['exec:echo file:/etc/seeds', /returned another join source, file:\/etc\/seeds/],
  ])('%s fails with the cause if it is the only source', async (entry, reason) => {
    await expect(expandSources([entry], options)).rejects.toMatchObject({
      code: 'ERR_JOIN_SOURCE',
      message: expect.stringMatching(reason),
    });
  });

  it('a seed file that is too large is rejected', async () => {
    const path = fileOf('large', 'x'.repeat(MAX_SOURCE_BYTES + 1));
    await expect(expandSources([`file:${path}`], options)).rejects.toThrow(/the limit is 65536 bytes/);
  });

  it('lines may end in LF or CRLF and may contain only a comment', () => {
    expect(addressesIn('a\r\nb:1\r\n  # c\r\n\t\nd')).toEqual(['a', 'b:1', 'd']);
  });
});

describe('an SRV source', () => {
  it('returns the host and port of each record in order of preference', async () => {
    const lookup = srv([
      { name: 'b.example.org', port: 7001, priority: 20 },
      { name: 'a.example.org', port: 7000, priority: 10 },
    ]);
    expect(await lookUpService('_serf._tcp.example.org', lookup)).toEqual([
      'a.example.org:7000',
      'b.example.org:7001',
    ]);
  });

  it('fails if the record declares the service unavailable', async () => {
    await expect(lookUpService('_serf._tcp.x', srv([{ name: '', port: 0, priority: 0 }]))).rejects.toThrow(
      'the service is not available; check the SRV record of _serf._tcp.x',
    );
  });

  it(`returns at most ${MAX_SERVICE_RECORDS} addresses`, async () => {
    const records = Array.from({ length: 100 }, (_, i) => ({ name: `h${i}`, port: 1, priority: 1 }));
    expect(await lookUpService('s', srv(records))).toHaveLength(MAX_SERVICE_RECORDS);
  });
});

describe('a command source', () => {
  it('that times out is killed together with its child processes', async () => {
    const path = join(folder, 'child');
    const timeout = holdTimers(500);
    const run = runSource(`sleep 30 & echo $! > ${path}; wait`, { ...options, timeoutMs: 500 });
    await expect.poll(() => readFileSync(path, 'utf8')).toMatch(/\n$/);
    await timeout.expire();
    await expect(run).rejects.toThrow('the command took longer than 0.5s and was killed');
    const child = Number(readFileSync(path, 'utf8'));
    await expect.poll(() => alive(child)).toBe(false);
  });

  it('that exceeds the output limit is killed', async () => {
    await expect(runSource('yes', options)).rejects.toThrow(`more than ${MAX_SOURCE_BYTES} bytes`);
  });

  it('is aborted when the agent stops', async () => {
    const controller = new AbortController();
    const run = runSource('sleep 30', { ...options, signal: controller.signal });
    controller.abort();
    await expect(run).rejects.toThrow('the agent is stopping');
  });
});

describe('free-form join entries', () => {
  it('are trimmed and split', async () => {
    const entries = [
      '10.0.0.1 ',
      '\t10.0.0.2 10.0.0.3, 10.0.0.4',
      ` file: ${fileOf('spaced', 'a b\tc # d e\n')} `,
    ];
    expect((await expandSources(entries, options)).addresses).toEqual([
      '10.0.0.1',
      '10.0.0.2',
      '10.0.0.3',
      '10.0.0.4',
      'a',
      'b',
      'c',
    ]);
  });

  it('may run go-discover, which prints all addresses on one line and logs to standard error', async () => {
    const discover = fileOf('discover', 'echo "[DEBUG] discover: $2" >&2; echo 10.0.0.1 10.0.0.2');
    expect(await expandSources([`exec:sh ${discover} addrs provider=mock`], options)).toEqual({
      addresses: ['10.0.0.1', '10.0.0.2'],
      problems: [],
    });
  });

  it.each(['provider=aws secret_access_key=hunter2', ' secret_access_key=hunter2 provider=aws'])(
    'report %j with the exec: form and without its credentials',
    async (entry) => {
      const { addresses, problems } = await expandSources([entry, '10.0.0.1'], options);
      expect(addresses).toEqual(['10.0.0.1']);
      expect(problems).toEqual([expect.stringContaining("'exec:discover addrs provider=aws ...'")]);
      expect(problems[0]).not.toContain('hunter2');
    },
  );
});

describe('an SRV lookup with a search list', () => {
  const record = { name: 'seed', port: 7946, priority: 0 };

  it.each([
    ['ENOTFOUND', ['s.a', 's.b']],
    ['ESERVFAIL', ['s.a', 's.b']],
    ['ETIMEOUT', ['s.a', 's']],
  ])('after %s queries %j', async (code, expected) => {
    const queried: string[] = [];
    const lookup: ServiceLookup = async (name) => {
      if (queried.push(name) === 1) throw Object.assign(new Error(code), { code });
      return [record];
    };
    expect(await searching(lookup, { domains: ['a', 'b'], ndots: 1 })('s')).toEqual([record]);
    expect(queried).toEqual(expected);
  });
});

it('uses the valid addresses of a seed list in Latin-1, and names the line of an invalid one', async () => {
  const path = join(folder, 'latin1');
  writeFileSync(path, '# Zürich\n10.0.0.1 # Genève\nzürich\n10.0.0.2\n', 'latin1');
  expect(await expandSources([`file:${path}`], options)).toEqual({
    addresses: ['10.0.0.1', '10.0.0.2'],
    problems: [expect.stringContaining(`${path}: line 3 is not valid UTF-8`)],
  });
});
