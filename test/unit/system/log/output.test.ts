import { PassThrough, Writable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import type { AgentConfig } from '../../../../src/agent/config/config.ts';
import type { Address } from '../../../../src/base/machine.ts';
import {
  announcer,
  bannerLines,
  fileWriter,
  lineWriter,
  writerAfter,
} from '../../../../src/system/log/output.ts';
import { inodesOf } from '../../../../src/system/programs/processes.ts';
import { memoryWriter } from '../../agent/fakes.ts';

describe('standard output', () => {
  it('discards everything once its reader is gone', async () => {
    const broken = new Writable({ write: (_chunk, _encoding, done) => done(new Error('EPIPE')) });
    const writer = lineWriter(broken);
    writer.line('first');
    await new Promise((resolve) => setImmediate(resolve));
    expect(writer.line('second')).toBe(false);
    await writer.flush();
  });

  it('that is a named pipe resumes with the next reader', async () => {
    const broken = new Writable({ write: (_chunk, _encoding, done) => done(new Error('EPIPE')) });
    const lines: string[] = [];
    const writer = lineWriter(broken, { line: (text) => lines.push(text) > 1 });
    writer.line('first');
    await new Promise((resolve) => setImmediate(resolve));
    expect(['second', 'third'].map((text) => writer.line(text))).toEqual([false, true]);
    expect(lines).toEqual(['second', 'third']);
  });

  it.each([
    ['a pipe', false, [false]],
    ['a terminal', true, []],
  ])('is made non-blocking again unless it is a terminal (%s)', (_kind, isTTY, expected) => {
    const modes: boolean[] = [];
    const handle = { setBlocking: (mode: boolean) => modes.push(mode) };
    const writer = lineWriter(Object.assign(new PassThrough(), { isTTY, _handle: handle }));
    writer.line('text');
    void writer.flush();
    expect(modes).toEqual(expected);
  });

  it('that is not read holds a bounded backlog and refuses the rest', () => {
    const stalled = new Writable({ write: () => undefined });
    const writer = lineWriter(stalled);
    const line = 'x'.repeat(1023);
    let taken = 0;
    while (writer.line(line) && taken < 5_000) taken += 1;
    expect(taken).toBeGreaterThan(1_000);
    expect(taken).toBeLessThan(1_100);
  });

  it('writes the lines of one event loop turn together', async () => {
    const pieces: string[] = [];
    const stream = new Writable({
      decodeStrings: false,
      write: (chunk, _encoding, done) => {
        pieces.push(chunk);
        done();
      },
    });
    const writer = lineWriter(stream);
    for (const line of ['a', 'b', 'c']) writer.line(line);
    expect(pieces).toEqual([]);
    await new Promise((resolve) => setImmediate(resolve));
    writer.line('d');
    void writer.flush();
    expect(pieces).toEqual(['a\nb\nc\n', 'd\n']);
  });

  it('is written before an error that is reported later', () => {
    const told: string[] = [];
    const stream = new Writable({
      decodeStrings: false,
      write: (chunk, _encoding, done) => {
        told.push(chunk);
        done();
      },
    });
    const out = lineWriter(stream);
    const err = writerAfter(out, { line: (text) => told.push(text) > 0, flush: () => Promise.resolve() });
    out.line('starting');
    err.line('failed');
    expect(told).toEqual(['starting\n', 'failed']);
  });

  it('is flushed once the stream has taken what was written', async () => {
    const stream = new PassThrough();
    const writer = lineWriter(stream);
    writer.line('a');
    stream.resume();
    await writer.flush();
    expect(stream.writableLength).toBe(0);
  });
});

describe('a log on a disk', () => {
  it('continues on a new line once there is free space again', () => {
    let room = 8;
    let text = '';
    const writer = fileWriter((bytes) => {
      if (room === 0) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
      const taken = Buffer.from(bytes.subarray(0, room));
      text += taken.toString();
      room -= taken.length;
      return taken.length;
    });
    expect(['first', 'second', 'third'].map((line) => writer.line(line))).toEqual([true, false, false]);
    room = 1_000;
    expect(writer.line('fourth')).toBe(true);
    expect(writer.line('fifth')).toBe(true);
    expect(text).toBe('first\nse\nfourth\nfifth\n');
  });
});

it('announcements have the prefixes of Serf, errors on their own stream', () => {
  const out = memoryWriter();
  const err = memoryWriter();
  const ui = announcer(out, err);
  ui.heading('head');
  ui.detail('body');
  ui.detail('');
  ui.error('bad');
  expect(out.lines).toEqual(['==> head', '    body', '']);
  expect(err.lines).toEqual(['==> bad']);
});

describe('the banner', () => {
  const values = { rpc_addr: '127.0.0.1:22110', enable_compression: true, discover: '' };
  const config = (advertise?: Address, discover = ''): AgentConfig => ({
    ...({} as AgentConfig),
    nodeName: 'a',
    bind: { ip: '127.0.0.1', port: 22010 },
    advertise,
    profile: 'lan',
    snapshotPath: '/var/lib/snapshot',
    values: { ...values, discover } as unknown as AgentConfig['values'],
  });

  it('is that of Serf, letter for letter', () => {
    const advertise = { ip: '127.0.0.1', port: 7946 };
    expect(bannerLines(config(advertise, 'x'), false).join('\n')).toBe(
      [
        "                  Node name: 'a'",
        "                  Bind addr: '127.0.0.1:22010'",
        "Advertise addr: '127.0.0.1:7946'",
        "                   RPC addr: '127.0.0.1:22110'",
        '                  Encrypted: false',
        '                   Snapshot: true',
        '                    Profile: lan',
        'Message Compression Enabled: true',
        '               mDNS cluster: x',
      ].join('\n'),
    );
  });

  it('shows the advertised address and the mDNS cluster only if there is one', () => {
    expect(bannerLines(config(), false).join('\n')).not.toMatch(/Advertise|mDNS/);
  });
});

describe('the owner of a port', () => {
  const table = [
    '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode',
    '   0: 0100007F:1F0A 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 111 1',
    '   1: 00000000:1F0A 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 222 1',
    '   2: 0100007F:1F0A 0200007F:8000 01 00000000:00000000 00:00000000 00000000     0        0 333 1',
    '   3: 0200007F:1F0A 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 444 1',
    '   4: 0100007F:1F0B 00000000:0000 07 00000000:00000000 00:00000000 00000000     0        0 555 1',
  ].join('\n');

  it('is sought among listening sockets on the same or on all addresses', () => {
    expect(inodesOf(table, { ip: '127.0.0.1', port: 7946 })).toEqual(['111', '222']);
    expect(inodesOf(table, { ip: '127.0.0.1', port: 7947 })).toEqual(['555']);
  });

  it('clashes with every address when the port is wanted on all', () => {
    expect(inodesOf(table, { ip: '0.0.0.0', port: 7946 })).toEqual(['111', '222', '444']);
  });
});
