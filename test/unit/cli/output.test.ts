import { Writable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { textOfBytes } from '../../../src/base/bytes.ts';
import { goJson } from '../../../src/cli/format.ts';
import { serfTable } from '../../../src/cli/layout.ts';
import { streamOutput } from '../../../src/cli/output.ts';
import { palette } from '../../../src/cli/style.ts';

/** A stream whose writes are finished by hand. */
function heldStream() {
  const chunks: Buffer[] = [];
  const finish: ((error?: Error) => void)[] = [];
  const stream = new Writable({
    highWaterMark: 4,
    write: (chunk: Buffer, _encoding, done) => {
      chunks.push(chunk);
      finish.push(done);
    },
  });
  return { stream, chunks, finish };
}

describe('output', () => {
  it('keeps data and errors apart and writes bytes that are not UTF-8 as they were', async () => {
    const [out, err] = [heldStream(), heldStream()];
    const output = streamOutput(out.stream, err.stream);
    output.line(textOfBytes(Uint8Array.of(0x61, 0xff)));
    output.error('oops');
    expect(out.chunks).toEqual([Buffer.from([0x61, 0xff, 0x0a])]);
    expect(err.chunks).toEqual([Buffer.from('oops\n')]);
  });

  it('flush waits until everything is handed over', async () => {
    const [out, err] = [heldStream(), heldStream()];
    const output = streamOutput(out.stream, err.stream);
    output.line('a');
    let flushed = false;
    const flush = output.flush().then(() => {
      flushed = true;
    });
    await new Promise((resolve) => setImmediate(resolve));
    expect(flushed).toBe(false);
    out.finish[0]?.();
    await flush;
    expect(flushed).toBe(true);
  });

  it('a closed reader stops the output but not the program', async () => {
    const [out, err] = [heldStream(), heldStream()];
    const output = streamOutput(out.stream, err.stream);
    output.line('a');
    output.line('b');
    out.finish[0]?.(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }));
    await output.flush();
    await new Promise((resolve) => setImmediate(resolve));
    expect(output.broken.aborted).toBe(true);
    expect(output.writeError).toBeUndefined();
    output.line('c');
    await output.flush();
    expect(out.chunks).toHaveLength(1);
  });

  it('a full disk is reported', async () => {
    const [out, err] = [heldStream(), heldStream()];
    const output = streamOutput(out.stream, err.stream);
    output.line('a');
    out.finish[0]?.(Object.assign(new Error('write ENOSPC'), { code: 'ENOSPC' }));
    await output.flush();
    await new Promise((resolve) => setImmediate(resolve));
    expect(output.writeError?.message).toBe('write ENOSPC');
  });

  it("does not report another writer's error as its own", async () => {
    const [out, err] = [heldStream(), heldStream()];
    const output = streamOutput(out.stream, err.stream);
    out.stream.write('a log line');
    out.finish[0]?.(Object.assign(new Error('write ENOSPC'), { code: 'ENOSPC' }));
    await new Promise((resolve) => setImmediate(resolve));
    output.line('a');
    await output.flush();
    expect([output.broken.aborted, output.writeError]).toEqual([true, undefined]);
  });

  it('ready waits only while the reader is behind', async () => {
    const [out, err] = [heldStream(), heldStream()];
    const output = streamOutput(out.stream, err.stream);
    await output.ready();
    output.line('more than four bytes');
    let isReady = false;
    const ready = output.ready().then(() => {
      isReady = true;
    });
    await new Promise((resolve) => setImmediate(resolve));
    expect(isReady).toBe(false);
    out.finish[0]?.();
    await ready;
    expect(isReady).toBe(true);
  });
});

describe('a terminal', () => {
  const hostile = textOfBytes(Buffer.from('two\u001b]0;gotcha\u0007\u009b2J\u202e\xff', 'utf8'));

  it("receives only reeve's colour codes, never control sequences from a peer's text", () => {
    const [out, err] = [heldStream(), heldStream()];
    const terminal = (stream: Writable) => Object.assign(stream, { isTTY: true });
    const output = streamOutput(terminal(out.stream), terminal(err.stream));
    output.line(palette(true).bold(hostile));
    output.error(hostile);
    const shown = 'two\\x1b]0;gotcha\\x07\\u009b2J\\u202eÿ';
    expect(out.chunks.join('')).toBe(`\u001b[1m${shown}\u001b[22m\n`);
    expect(err.chunks.join('')).toBe(`${shown}\n`);
  });

  it.each([goJson, JSON.stringify])('receives valid JSON with the same value', (encode) => {
    const text = `${String.fromCharCode(...Array(0xa1).keys())}\\\u061c\u202e\u2069`;
    const out = heldStream();
    streamOutput(Object.assign(out.stream, { isTTY: true }), out.stream).line(encode({ [text]: text }));
    expect(JSON.parse(out.chunks.join(''))).toEqual({ [text]: text });
  });

  it("gets one row per member in Serf's table, as does a pipe", () => {
    expect(serfTable([['a\nb', 'role=\r\nc']])).toBe('a\\x0ab  role=\\x0d\\x0ac');
  });

  it('is filtered, but a pipe receives every byte', () => {
    const [out, err] = [heldStream(), heldStream()];
    streamOutput(out.stream, err.stream).line(hostile);
    expect(textOfBytes(Buffer.concat(out.chunks))).toBe(`${hostile}\n`);
  });
});
