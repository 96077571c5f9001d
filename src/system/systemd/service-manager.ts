// Readiness and watchdog notifications for systemd (sd_notify). Node.js has no unix datagram sockets, so the agent runs
// `systemd-notify` to send the notifications.

import { runProgram } from '../programs/run-program.ts';
import { repeat, sleep } from '../timers.ts';

/**
 * The first systemd version whose `systemd-notify` waits until the message was processed. In older versions, the
 * command exits at once. systemd may then be unable to find the sender's unit, and silently drops the message in that
 * case. With older versions, the agent sends more messages to compensate.
 */
const FIRST_RELIABLE_VERSION = 246;
/** How many watchdog pings are sent per `WatchdogSec` period. systemd needs to receive only one ping per period. */
const PINGS = { reliable: 4, lossy: 20 } as const;
/** The maximum number of attempts to send `READY=1`. The delay between attempts grows by `RETRY_MS` each time. */
const MAX_READY_ATTEMPTS = { reliable: 3, lossy: 10 } as const;
const RETRY_MS = 1_000;
const MAX_COMMAND_MS = 10_000;
/** The minimum interval between watchdog pings, because each ping starts a process. */
const MIN_PERIOD_MS = 200;

/**
 * The environment variables for systemd notifications. Child processes must not inherit these variables.
 * Otherwise a program such as `haproxy -W`, started by a handler, would send notifications on the agent's
 * behalf.
 */
const VARIABLES = ['NOTIFY_SOCKET', 'WATCHDOG_USEC', 'WATCHDOG_PID'] as const;

/** The value is `reliable` if a successful run of `systemd-notify` guarantees that the message has arrived. */
export type Delivery = 'reliable' | 'lossy';

export interface ServiceManagerOptions {
  /** The value of `NOTIFY_SOCKET`. */
  readonly socket: string;
  /** The unit's `WatchdogSec`; 0 if this process has no watchdog. */
  readonly watchdogMs: number;
  /** The PATH used to find `systemd-notify`. */
  readonly searchPath: string | undefined;
  readonly command?: string;
  readonly retryMs?: number;
}

export class ServiceManager {
  readonly #options: ServiceManagerOptions;
  #isPinging = false;

  /**
   * Reads systemd's notification variables and removes the variables from the environment. Returns undefined
   * if `NOTIFY_SOCKET` is unset or empty.
   */
  static take(env: NodeJS.ProcessEnv, pid = process.pid): ServiceManager | undefined {
    const [socket = '', usec = '', watched = ''] = VARIABLES.map((name) => env[name]);
    for (const name of VARIABLES) delete env[name];
    if (socket === '') return undefined;
    // If `WATCHDOG_PID` names another process, the watchdog monitors a wrapper process and not the agent.
    const isWatched = /^[1-9]\d*$/.test(usec) && (watched === '' || watched === String(pid));
    const watchdogMs = isWatched ? Number(usec) / 1_000 : 0;
    return new ServiceManager({ socket, watchdogMs, searchPath: env['PATH'] });
  }

  constructor(options: ServiceManagerOptions) {
    this.#options = options;
  }

  /** The interval between watchdog pings; 0 if there is no watchdog. */
  periodMs(delivery: Delivery): number {
    const { watchdogMs } = this.#options;
    return watchdogMs === 0 ? 0 : Math.max(MIN_PERIOD_MS, watchdogMs / PINGS[delivery]);
  }

  /**
   * Reports readiness, and pings the watchdog until `until` aborts.
   * @param onError called if systemd could not be notified
   */
  async ready(onError: (text: string) => void, until: AbortSignal): Promise<void> {
    const { retryMs = RETRY_MS } = this.#options;
    const delivery = await this.#delivery();
    const periodMs = this.periodMs(delivery);
    // If messages can get lost, repeat READY=1 with every ping. systemd ignores duplicates.
    const ping = delivery === 'lossy' ? ['READY=1', 'WATCHDOG=1'] : ['WATCHDOG=1'];
    if (periodMs > 0) {
      // A restart may replace this process before its first period ends, and systemd's timer keeps running.
      void this.#ping(ping);
      repeat(() => void this.#ping(ping), periodMs, until);
    }
    let failures = 0;
    for (let attempt = 1; attempt <= MAX_READY_ATTEMPTS[delivery] && !until.aborted; attempt += 1) {
      const { error } = await this.#run(['READY=1']);
      if (error === undefined && delivery === 'reliable') return;
      if (error !== undefined) failures += 1;
      if (failures === MAX_READY_ATTEMPTS.reliable) {
        onError(
          `Cannot notify systemd that the agent is ready: ${error}. systemd may stop the agent after TimeoutStartSec. Fix the command, or set Type=simple and WatchdogSec=0 in the unit.`,
        );
        return;
      }
      await sleep(retryMs * attempt, { signal: until, ref: false });
    }
  }

  /** Sets the line that `systemctl status` shows as `Status`. An empty text removes the line. */
  async showStatus(text: string): Promise<void> {
    await this.#run([`STATUS=${text}`]);
  }

  /** Determines from the systemd version whether messages can get lost. An unknown version counts as lossy. */
  async #delivery(): Promise<Delivery> {
    const { stdout } = await this.#run(['--version']);
    const version = Number(/^systemd (\d+)/.exec(stdout)?.[1]);
    return version >= FIRST_RELIABLE_VERSION ? 'reliable' : 'lossy';
  }

  async #ping(assignments: readonly string[]): Promise<void> {
    if (this.#isPinging) return;
    this.#isPinging = true;
    await this.#run(assignments);
    this.#isPinging = false;
  }

  async #run(args: readonly string[]): Promise<{ readonly stdout: string; readonly error?: string }> {
    const { socket, searchPath, command = 'systemd-notify' } = this.#options;
    const { exit, stdout } = await runProgram({
      argv: [command, ...args],
      env: { NOTIFY_SOCKET: socket, PATH: searchPath },
      timeoutMs: MAX_COMMAND_MS,
      keepBytes: 4_096,
    });
    if (exit.type === 'error') return { stdout, error: exit.message };
    const end = exit.type === 'code' ? exit.code : exit.signal;
    return end === 0 ? { stdout } : { stdout, error: `'${command}' ended with ${end}` };
  }
}
