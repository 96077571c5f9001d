import { fstatSync, writeSync } from 'node:fs';
import { hostPort } from '../base/address.ts';
import type { AgentSettings } from '../config/settings.ts';
import type { JsonLine } from './json-lines.ts';

/** The agent's standard output and error: one writer each, for a reader that may be slow or gone. */

/** What a stalled reader may make us hold; more is dropped, because logs must never cost the agent its memory. */
const MAX_BACKLOG_BYTES = 1 << 20;

/** A stream of lines that never throws and never grows without bound. */
export interface LineWriter {
  /** Writes `text` and a newline; false when it had to be dropped. */
  line(text: string): boolean;
  /** Resolves when what was written has left the process or never will. */
  flush(): Promise<void>;
}

/**
 * Standard output or error of this process. A file is written by ourselves: a stream of Node.js is over after its first
 * error, and a disk that was full for a moment would end the log.
 */
export function processWriter(stream: NodeJS.WriteStream & { readonly fd: number }): LineWriter {
  const direct = fileWriter((bytes) => writeSync(stream.fd, bytes));
  return isFile(stream.fd) ? direct : lineWriter(stream, direct);
}

function isFile(descriptor: number): boolean {
  try {
    return fstatSync(descriptor).isFile();
  } catch {
    return false;
  }
}

/**
 * A `LineWriter` over a file, which takes what the disk has room for. Each line is a new try.
 *
 * @param write takes bytes and says how many of them it took, or throws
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

/** So much text of one turn is written together. */
const GATHERED_CHARS = 64 * 1024;

/**
 * A `LineWriter` over a process stream. It is over after its first error (EPIPE: the reader left). The lines of one turn are
 * written together: a burst of events has one for each, and the system would be called for every one of them.
 *
 * @param afterwards takes what comes then: a named pipe may have another reader one day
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
    if (text !== '' && !broken) stream.write(text);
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

/** Lets `first` write what it has before each line: on a terminal both are read as one text. */
export function writerAfter(first: LineWriter, writer: LineWriter): LineWriter {
  return {
    line: (text) => {
      void first.flush();
      return writer.line(text);
    },
    flush: () => writer.flush(),
  };
}

/** The agent's announcements, in Serf's form: `==> ` before a heading, four blanks before a detail. */
export interface Announcer {
  heading(text: string): void;
  /** An empty text is an empty line, without blanks. */
  detail(text: string): void;
  /** A heading that tells what went wrong. */
  error(text: string): void;
}

/** Headings and details go to `out`, errors to `err`. */
export function announcer(out: LineWriter, err: LineWriter): Announcer {
  return {
    heading: (text) => void out.line(`==> ${text}`),
    detail: (text) => void out.line(text === '' ? '' : `    ${text}`),
    error: (text) => void err.line(`==> ${text}`),
  };
}

/** The same as JSON lines, for programs that read the output; errors stay text for people. */
export function jsonAnnouncer(out: LineWriter, err: LineWriter, json: JsonLine): Announcer {
  const heading = (text: string): void => {
    if (text !== '') out.line(json('INFO', { source: 'agent' }, text));
  };
  return { ...announcer(out, err), heading, detail: (text) => heading(text.trim()) };
}

/** The lines under `Serf agent running!`, letter for letter Serf's, the unaligned one included (agent.md 10.1). */
export function bannerLines(settings: AgentSettings, isEncrypted: boolean): readonly string[] {
  const { nodeName, bind, advertise, profile, snapshotPath } = settings;
  const { rpc_addr: rpcAddress, enable_compression: isCompressed, discover } = settings.config.values;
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
