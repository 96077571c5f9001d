// Copies the log to syslog (agent.md 11). Node.js has no unix datagram sockets, so the agent runs one long-lived
// `logger` process (util-linux). The agent adds a priority prefix to each line and writes the line to that process.

import { type ChildProcess, spawn } from 'node:child_process';
import { statSync } from 'node:fs';
import { backoffMs } from '../../base/backoff.ts';
import { messageOf } from '../../base/errors.ts';
import { Ring } from '../../base/ring.ts';
import type { TraceLevel } from '../../base/trace.ts';
import { codeOf } from '../errors.ts';
import { requireSpawnDescriptors } from '../programs/descriptors.ts';
import { signalGroup } from '../programs/groups.ts';
import { startTimer, type Timer, within } from '../timers.ts';
import { oneLine } from './log-rate-limit.ts';
import type { LogTap } from './logging.ts';

/**
 * Maximum lines queued while `logger` is slow or down. The oldest lines are dropped first, and the loss is reported
 * later.
 */
const QUEUE_LINES = 1_024;
/** Once this many bytes are pending in the pipe to `logger`, further lines wait in the queue. */
const PIPE_BYTES = 64 * 1024;
/** The maximum message size. `logger` would split a longer message. */
const MAX_MESSAGE_BYTES = 8_192;
const INITIAL_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 60_000;
/** If `logger` has run for this long, it counts as healthy and the restart backoff is reset. */
const HEALTHY_MS = 60_000;
/** Timeout for sending the remaining lines at shutdown. */
const CLOSE_MS = 2_000;
/** Maximum characters kept from the standard error of `logger`. */
const MAX_STDERR_CHARS = 300;
/** Delay before an error from `logger` is logged. If `logger` exits in that time, the exit is logged instead. */
const STDERR_WAIT_MS = 1_000;
/**
 * The agent logs an error from `logger` at most once in this interval. `logger` prints an error for every line that it
 * cannot send.
 */
const STDERR_LOG_INTERVAL_MS = 60_000;

/** The syslog sockets, in the order that Serf tries them. */
const SOCKETS = ['/dev/log', '/var/run/syslog', '/var/run/log'];

const FACILITY_CODES: readonly string[] = [
  ...['kern', 'user', 'mail', 'daemon', 'auth', 'syslog', 'lpr', 'news', 'uucp', 'cron', 'authpriv', 'ftp'],
  ...['', '', '', '', 'local0', 'local1', 'local2', 'local3', 'local4', 'local5', 'local6', 'local7'],
];

/**
 * The syslog severity of each level. As in Serf, the levels below WARN are raised by one severity. For example, INFO is
 * sent as `notice` (agent.md 11).
 */
const SEVERITIES = { TRACE: 7, DEBUG: 6, INFO: 5, WARN: 4, ERR: 3 } as const satisfies Readonly<
  Record<TraceLevel, number>
>;

export interface SyslogOptions {
  /** The syslog facility in lowercase, such as `local0`. */
  readonly facility: string;
  /**
   * Called once per failure and once per recovery. The callback may write to the log, and therefore re-enter this
   * class.
   */
  readonly onError: (text: string) => void;
  /** The program to run. Tests substitute another program. */
  readonly command?: string;
  /** The socket to write to. Defaults to the system's syslog socket. */
  readonly socket?: string;
  /** The initial delay before `logger` is restarted. The delay doubles, up to a maximum of one minute. */
  readonly firstPauseMs?: number;
  readonly stderrWaitMs?: number;
}

/** Runs one long-lived `logger` process, and restarts the process when it exits. */
export class Syslog implements LogTap {
  readonly #options: SyslogOptions;
  readonly #held = new Ring<string>(QUEUE_LINES);
  readonly #facility: number;
  #child: ChildProcess | undefined;
  /** Lost lines that have not been reported yet. */
  #unreported = 0;
  #failures = 0;
  #timer: Timer | undefined;
  #closed = false;
  #isDown = false;
  #stderrLoggedAt = Number.NEGATIVE_INFINITY;

  /** Starts `logger`. If syslog is unavailable, logs the problem and keeps retrying for as long as the agent runs. */
  constructor(options: SyslogOptions) {
    this.#options = options;
    this.#facility = Math.max(0, FACILITY_CODES.indexOf(options.facility));
    this.#start();
  }

  write(level: TraceLevel, text: string): void {
    if (this.#closed) return;
    this.#hold(this.#line(level, text));
    this.#drain();
  }

  /** Sends the remaining lines, with a short timeout, and stops `logger`. */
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

  /** Formats a line for `logger --prio-prefix`, such as `<133>agent: text`. 133 encodes facility and severity. */
  #line(level: TraceLevel, text: string): string {
    return `<${this.#facility * 8 + SEVERITIES[level]}>${oneLine(text)}\n`;
  }

  #hold(line: string): void {
    if (this.#held.push(line) !== undefined) this.#unreported += 1;
  }

  #drain(): void {
    const stdin = this.#child?.stdin;
    // Do not write to a `logger` process that is about to exit, because the lines would be lost.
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
    // Put the PID in the tag instead of using `--id`, which would also send the PID as a socket credential. Sending
    // that credential fails for root without capabilities, as in a sandbox or container.
    const args = ['--tag', `serf[${process.pid}]`, '--prio-prefix', '--socket-errors=on'];
    let child: ChildProcess;
    try {
      requireSpawnDescriptors();
      child = spawn(command, [...args, '--size', String(MAX_MESSAGE_BYTES), '--socket', socket], {
        stdio: ['pipe', 'ignore', 'pipe'],
        // In a separate process group, Ctrl-C stops only the agent, and `logger` can still send its last lines.
        detached: true,
      });
    } catch (error) {
      this.#died(0, notRunning(command, error));
      return;
    }
    const startedAt = performance.now();
    let stderrText = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderrText = `${stderrText}${text}`.slice(-MAX_STDERR_CHARS);
      this.#reportStderr(child, text.trim());
    });
    // Ignore EPIPE. The agent separately reports that `logger` exited, and why.
    child.stdin?.on('error', () => undefined);
    child.stdin?.on('drain', () => this.#drain());
    child.once('error', (error) => this.#died(0, notRunning(command, error)));
    if (child.pid === undefined) return;
    this.#child = child;
    child.once('close', () => this.#died(performance.now() - startedAt, stderrText.trim()));
    this.#ifStillRunning(child, () => this.#recovered());
    this.#drain();
  }

  /** Reports that a running `logger` process failed to send lines. Those lines are lost. */
  #reportStderr(child: ChildProcess, text: string): void {
    const now = performance.now();
    if (now - this.#stderrLoggedAt < STDERR_LOG_INTERVAL_MS) return;
    this.#stderrLoggedAt = now;
    const what = oneLine(text).slice(0, MAX_STDERR_CHARS);
    this.#ifStillRunning(child, () =>
      this.#options.onError(`syslog: 'logger' could not send a line (${what}); such lines are lost`),
    );
  }

  /**
   * Runs `callback` after a short delay if `logger` is still running. If `logger` has exited by then, the exit is
   * reported instead.
   */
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
    if (afterMs >= HEALTHY_MS) this.#failures = 0;
    const firstMs = this.#options.firstPauseMs ?? INITIAL_BACKOFF_MS;
    const delayMs = backoffMs({ firstMs, maxMs: MAX_BACKOFF_MS }, ++this.#failures);
    this.#timer = startTimer(() => this.#start(), delayMs).unref();
    if (this.#isDown) return;
    this.#isDown = true;
    const reason = why === '' ? '' : ` (${oneLine(why)})`;
    this.#options.onError(
      `syslog: 'logger' is not running${reason}; up to ${QUEUE_LINES} lines are kept, next try in ${delayMs / 1000}s`,
    );
  }
}

/** True if the socket path exists and is not a directory (`/var/run/log` is often a directory). */
function isThere(socket: string): boolean {
  return statSync(socket, { throwIfNoEntry: false })?.isDirectory() === false;
}

function notRunning(command: string, error: unknown): string {
  return codeOf(error) === 'ENOENT'
    ? `there is no '${command}' command: install the package that provides the command (bsdutils on Debian, util-linux elsewhere)`
    : `'${command}' cannot be started: ${messageOf(error)}`;
}
