// Writers for the agent's standard output and standard error. The writers tolerate a slow or missing reader.

import { fstatSync, type Stats, write, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import { hostPort } from '../../base/address.ts';
import type { Address } from '../../base/machine.ts';
import { isSameFile } from '../files/files.ts';
import { BackgroundFile } from './background-file.ts';
import type { JsonLine } from './json-lines.ts';

/** Maximum bytes buffered for a stalled reader. Further lines are dropped, so that logging cannot exhaust memory. */
const MAX_BACKLOG_BYTES = 1 << 20;

/** A line writer that never throws. The writer's buffer has a size limit. */
export interface LineWriter {
  /** Writes `text` and a newline. Returns false if the line was dropped. */
  line(text: string): boolean;
  /** Resolves when all output has been written or can no longer be written. */
  flush(): Promise<void>;
}

/** Creates the writers for standard output and standard error. */
export function processWriters(): { readonly out: LineWriter; readonly err: LineWriter } {
  const out = processWriter(process.stdout);
  // Two writers of one file would reorder its lines.
  const isShared = isSameFile(fileOf(process.stdout.fd), fileOf(process.stderr.fd));
  return { out, err: isShared ? out : writerAfter(out, processWriter(process.stderr)) };
}

/**
 * If the output is a file, the writer bypasses the Node.js stream. That stream blocks while the disk is stalled, and
 * closes after its first error. The writer also passes on the final output of an agent that crashes.
 */
function processWriter(stream: NodeJS.WriteStream & { readonly fd: number }): LineWriter {
  const direct = fileWriter((bytes) => writeSync(stream.fd, bytes));
  if (fileOf(stream.fd) === undefined) {
    const writer = lineWriter(stream, direct);
    process.once('exit', () => void writer.flush());
    return writer;
  }
  const file = new BackgroundFile(async (bytes) => (await promisify(write)(stream.fd, bytes)).bytesWritten);
  process.once('exit', () => {
    const rest = file.takeQueued();
    if (rest.length > 0) direct.line(rest.subarray(0, -1).toString());
  });
  return file;
}

/** Returns undefined unless the descriptor refers to a regular file. */
function fileOf(descriptor: number): Stats | undefined {
  try {
    const stats = fstatSync(descriptor);
    return stats.isFile() ? stats : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Creates a synchronous `LineWriter`. After an error, the writer tries again with the next line.
 * @param write writes bytes and returns the number of bytes written, or throws
 */
export function fileWriter(write: (bytes: Uint8Array) => number): LineWriter {
  let isTorn = false;
  return {
    line: (text) => {
      const bytes = Buffer.from(`${isTorn ? '\n' : ''}${text}\n`);
      let written = 0;
      try {
        while (written < bytes.length) written += write(bytes.subarray(written));
        isTorn = false;
        return true;
      } catch {
        if (written > 0) isTorn = true;
        return false;
      }
    },
    flush: () => Promise.resolve(),
  };
}

/**
 * The processes of `reeve restart` share one pipe or socket, and Node.js makes it blocking whenever one of them starts
 * or exits. A stalled reader would then freeze the agent. Node.js has no public call that restores the mode.
 */
function keepNonBlocking(stream: object): void {
  const { isTTY, _handle: handle } = stream as {
    isTTY?: boolean;
    _handle?: { setBlocking?(is: boolean): void };
  };
  if (isTTY !== true) handle?.setBlocking?.(false);
}

/** Maximum characters batched into one write. */
const GATHERED_CHARS = 64 * 1024;

/**
 * Creates a `LineWriter` for a process stream. Lines from one event loop turn are batched, so that a burst of events
 * does not cost one system call per line. The stream is unusable after its first error, such as EPIPE if the reader has
 * exited.
 * @param afterwards receives all lines after an error, because a named pipe may get a new reader
 */
export function lineWriter(
  stream: NodeJS.WritableStream & { readonly writableLength?: number },
  afterwards?: Pick<LineWriter, 'line'>,
): LineWriter {
  let broken = false;
  let gathered = '';
  const release = (): void => {
    const text = gathered;
    gathered = '';
    if (text === '' || broken) return;
    keepNonBlocking(stream);
    stream.write(text);
  };
  stream.on('error', () => {
    broken = true;
  });
  return {
    line: (text) => {
      if (broken) return afterwards?.line(text) ?? false;
      if ((stream.writableLength ?? 0) > MAX_BACKLOG_BYTES) return false;
      if (gathered === '') process.nextTick(release);
      gathered += `${text}\n`;
      if (gathered.length > GATHERED_CHARS) release();
      return true;
    },
    flush: () => {
      release();
      return new Promise((resolve) => {
        if (broken || stream.writableLength === 0) resolve();
        else stream.write('', () => resolve());
      });
    },
  };
}

/**
 * Wraps `writer` so that `first` is flushed before each line is written. This keeps the two streams in order on a
 * terminal.
 */
export function writerAfter(first: LineWriter, writer: LineWriter): LineWriter {
  return {
    line: (text) => {
      void first.flush();
      return writer.line(text);
    },
    flush: () => writer.flush(),
  };
}

/** The agent's announcements in Serf's format: `==> ` before a heading, four spaces before a detail. */
export interface Announcer {
  /** The name in the banner. Scripts wait for Serf's. */
  readonly product: 'Serf' | 'reeve';
  heading(text: string): void;
  /** Prints an indented detail line. An empty string prints an empty line, without indentation. */
  detail(text: string): void;
  /** Prints an error as a heading. */
  error(text: string): void;
}

export function announcer(out: LineWriter, err: LineWriter, isForPerson = false): Announcer {
  return {
    product: isForPerson ? 'reeve' : 'Serf',
    heading: (text) => void out.line(`==> ${text}`),
    detail: (text) => void out.line(text === '' ? '' : `    ${text}`),
    error: (text) => void err.line(`==> ${text}`),
  };
}

/** Like `announcer`, but prints JSON lines. Errors remain plain text. */
export function jsonAnnouncer(out: LineWriter, err: LineWriter, json: JsonLine): Announcer {
  const heading = (text: string): void => {
    if (text !== '') out.line(json('INFO', { source: 'agent' }, text));
  };
  return { ...announcer(out, err), heading, detail: (text) => heading(text.trim()) };
}

export interface BannerConfig {
  readonly nodeName: string;
  readonly bind: Address;
  readonly advertise: Address | undefined;
  readonly profile: string;
  readonly snapshotPath: string;
  readonly values: {
    readonly rpc_addr: string;
    readonly enable_compression: boolean;
    readonly discover: string;
  };
}

/**
 * The banner lines that follow `Serf agent running!`. They match Serf's output exactly, including the one line that
 * Serf misaligns (agent.md 10.1).
 */
export function bannerLines(config: BannerConfig, isEncrypted: boolean): readonly string[] {
  const { nodeName, bind, advertise, profile, snapshotPath } = config;
  const { rpc_addr: rpcAddress, enable_compression: isCompressed, discover } = config.values;
  return [
    `                  Node name: '${nodeName}'`,
    `                  Bind addr: '${hostPort(bind)}'`,
    ...(advertise === undefined ? [] : [`Advertise addr: '${hostPort(advertise)}'`]),
    `                   RPC addr: '${rpcAddress}'`,
    `                  Encrypted: ${isEncrypted}`,
    `                   Snapshot: ${snapshotPath !== ''}`,
    `                    Profile: ${profile}`,
    `Message Compression Enabled: ${isCompressed}`,
    ...(discover === '' ? [] : [`               mDNS cluster: ${discover}`]),
  ];
}
