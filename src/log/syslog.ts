import { type ChildProcess, spawn } from 'node:child_process';
import { statSync } from 'node:fs';
import { messageOf } from '../base/errors.ts';
import { Ring } from '../base/ring.ts';
import type { TraceLevel } from '../base/trace.ts';
import { codeOf } from '../system/errors.ts';
import { signalGroup } from '../system/groups.ts';
import { startTimer, type Timer, within } from '../system/timers.ts';
import { oneLine } from './log-rate-limit.ts';
import type { LogTap } from './logging.ts';

/**
 * The log, sent to syslog too. Node.js has no unix datagram sockets, so one `logger` of util-linux runs for as long as
 * the agent and is fed lines, each with its priority in front (agent.md 11).
 */

/** Lines held while `logger` is slow or gone; the oldest are lost first, and the next line that goes out says so. */
const QUEUE_LINES = 1_024;
/** What may wait in the pipe before lines are held here. */
const PIPE_BYTES = 64 * 1024;
/** Longest message; `logger` would split a longer one. */
const MAX_MESSAGE_BYTES = 8_192;
const INITIAL_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 60_000;
/** A `logger` that ran for so long was healthy: the next pause is a short one again. */
const HEALTHY_MS = 60_000;
/** How long the last lines may take at the end. */
const CLOSE_MS = 2_000;
/** What is kept of what `logger` complains about. */
const MAX_STDERR_CHARS = 300;
/** How long to wait before a complaint of `logger` is logged: where it dies of it, its end is logged instead. */
const STDERR_WAIT_MS = 1_000;
/** A `logger` that cannot send complains about every line; one complaint in this time is logged. */
const STDERR_LOG_INTERVAL_MS = 60_000;

/** The sockets syslog daemons listen on, as Serf looks for them. */
const SOCKETS = ['/dev/log', '/var/run/syslog', '/var/run/log'];

const FACILITY_CODES: readonly string[] = [
  ...['kern', 'user', 'mail', 'daemon', 'auth', 'syslog', 'lpr', 'news', 'uucp', 'cron', 'authpriv', 'ftp'],
  ...['', '', '', '', 'local0', 'local1', 'local2', 'local3', 'local4', 'local5', 'local6', 'local7'],
];

/** Serf's levels as syslog's: one step milder than their names (agent.md 11). */
const SEVERITIES = { TRACE: 7, DEBUG: 6, INFO: 5, WARN: 4, ERR: 3 } as const satisfies Readonly<
  Record<TraceLevel, number>
>;

export interface SyslogOptions {
  /** In lower case, such as `local0`. */
  readonly facility: string;
  /** Told about trouble and its end, once each; may write to the log, and so to here. */
  readonly onError: (text: string) => void;
  /** Which program to feed; tests have another. */
  readonly command?: string;
  /** Which socket it writes to; absent for the one of this system. */
  readonly socket?: string;
  /** Pause before a dead program is started again, doubled each time up to a minute. */
  readonly firstPauseMs?: number;
  /** How long a program that complains may take to die of it. */
  readonly stderrWaitMs?: number;
}

/** One long-lived `logger`, started again when it dies. */
export class Syslog implements LogTap {
  readonly #options: SyslogOptions;
  readonly #held = new Ring<string>(QUEUE_LINES);
  readonly #facility: number;
  #child: ChildProcess | undefined;
  #lost = 0;
  /** How many of those no line has reported yet. */
  #unreported = 0;
  #backoffMs: number;
  #timer: Timer | undefined;
  #closed = false;
  #isDown = false;
  #stderrLoggedAt = Number.NEGATIVE_INFINITY;

  /** Starts the program. Where there is no syslog yet, that is logged, and tried again for as long as the agent runs. */
  constructor(options: SyslogOptions) {
    this.#options = options;
    this.#backoffMs = options.firstPauseMs ?? INITIAL_BACKOFF_MS;
    this.#facility = Math.max(0, FACILITY_CODES.indexOf(options.facility));
    this.#start();
  }

  /** Lines lost so far because syslog was slow or away. */
  get lost(): number {
    return this.#lost;
  }

  write(level: TraceLevel, text: string): void {
    if (this.#closed) return;
    this.#hold(this.#line(level, text));
    this.#drain();
  }

  /** Lets the last lines out, for a moment, and ends the program. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#timer);
    const child = this.#child;
    if (child?.pid === undefined) return;
    const gone = new Promise<true>((resolve) => child.once('close', () => resolve(true)));
    child.stdin?.end([...this.#held].join(''));
    if (await within(CLOSE_MS, gone)) return;
    signalGroup(child.pid, 'SIGKILL');
    await gone;
  }

  /** `<133>agent: text`: facility and severity in one number, as `logger --prio-prefix` reads it. */
  #line(level: TraceLevel, text: string): string {
    return `<${this.#facility * 8 + SEVERITIES[level]}>${oneLine(text)}\n`;
  }

  #hold(line: string): void {
    if (this.#held.push(line) === undefined) return;
    this.#lost += 1;
    this.#unreported += 1;
  }

  #drain(): void {
    const stdin = this.#child?.stdin;
    // What a program gets that is about to die is lost.
    if (this.#isDown || stdin === undefined || stdin === null || !stdin.writable) return;
    while (stdin.writableLength < PIPE_BYTES) {
      const line = this.#held.shift();
      if (line === undefined) return;
      if (this.#unreported > 0)
        stdin.write(this.#line('WARN', `agent: ${this.#unreported} lines lost: syslog was too slow`));
      this.#unreported = 0;
      stdin.write(line);
    }
  }

  #start(): void {
    const { command = 'logger', socket = SOCKETS.find(isThere) } = this.#options;
    if (socket === undefined || !isThere(socket)) {
      this.#died(0, `there is no ${socket ?? SOCKETS.join(', ')}: start a syslog daemon`);
      return;
    }
    // The process id is part of the tag: with `--id` logger would send it as a credential too, which root without
    // capabilities, as in a sandbox or container, may not.
    const args = ['--tag', `serf[${process.pid}]`, '--prio-prefix', '--socket-errors=on'];
    const child = spawn(command, [...args, '--size', String(MAX_MESSAGE_BYTES), '--socket', socket], {
      stdio: ['pipe', 'ignore', 'pipe'],
      // A group of its own: an interrupt at the terminal is for the agent, whose last lines it still has to send.
      detached: true,
    });
    const startedAt = performance.now();
    let stderrText = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderrText = `${stderrText}${text}`.slice(-MAX_STDERR_CHARS);
      this.#reportStderr(child, text.trim());
    });
    // EPIPE: its end tells the same, with the reason.
    child.stdin?.on('error', () => undefined);
    child.stdin?.on('drain', () => this.#drain());
    child.once('error', (error) => this.#died(0, notRunning(command, error)));
    if (child.pid === undefined) return;
    this.#child = child;
    child.once('close', () => this.#died(performance.now() - startedAt, stderrText.trim()));
    this.#ifStillRunning(child, () => this.#recovered());
    this.#drain();
  }

  /** Tells of lines that a living program could not send, which are lost. */
  #reportStderr(child: ChildProcess, text: string): void {
    const now = performance.now();
    if (now - this.#stderrLoggedAt < STDERR_LOG_INTERVAL_MS) return;
    this.#stderrLoggedAt = now;
    const what = oneLine(text).slice(0, MAX_STDERR_CHARS);
    this.#ifStillRunning(child, () =>
      this.#options.onError(`syslog: 'logger' could not send a line (${what}); such lines are lost`),
    );
  }

  /** A program that cannot work dies within a moment, and its end tells why. */
  #ifStillRunning(child: ChildProcess, callback: () => void): void {
    const ifAlive = (): void => {
      if (!this.#closed && this.#child === child) callback();
    };
    startTimer(ifAlive, this.#options.stderrWaitMs ?? STDERR_WAIT_MS).unref();
  }

  #recovered(): void {
    if (!this.#isDown) return;
    this.#isDown = false;
    this.#drain();
    this.#options.onError(`syslog: 'logger' runs again`);
  }

  #died(afterMs: number, why: string): void {
    this.#child = undefined;
    if (this.#closed) return;
    if (afterMs >= HEALTHY_MS) this.#backoffMs = INITIAL_BACKOFF_MS;
    const backoffMs = this.#backoffMs;
    this.#backoffMs = Math.min(backoffMs * 2, MAX_BACKOFF_MS);
    this.#timer = startTimer(() => this.#start(), backoffMs).unref();
    if (this.#isDown) return;
    this.#isDown = true;
    const reason = why === '' ? '' : ` (${oneLine(why)})`;
    this.#options.onError(
      `syslog: 'logger' does not run${reason}; up to ${QUEUE_LINES} lines are kept, next try in ${backoffMs / 1000}s`,
    );
  }
}

/** A directory of this name, as `/var/run/log` often is, takes no lines. */
function isThere(socket: string): boolean {
  return statSync(socket, { throwIfNoEntry: false })?.isDirectory() === false;
}

function notRunning(command: string, error: Error): string {
  return codeOf(error) === 'ENOENT'
    ? `there is no '${command}' command: install it (bsdutils on Debian, util-linux elsewhere)`
    : `'${command}' cannot be started: ${messageOf(error)}`;
}
