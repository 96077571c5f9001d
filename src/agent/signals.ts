// Signal handling and agent shutdown (agent.md 10.2).

import { messageOf } from '../base/errors.ts';
import type { Announcer } from '../system/log/output.ts';
import { GO_SIGNAL_NAMES } from '../system/programs/run-program.ts';

const GRACEFUL_TIMEOUT_MS = 3_000;

/** The maximum number of signals queued while an earlier signal is handled. Further signals would have no effect. */
const PENDING_SIGNALS = 4;

/** On SIGQUIT, Serf exits without cleanup. reeve also stops immediately, but first terminates its handlers. */
export type AgentSignal = 'SIGINT' | 'SIGTERM' | 'SIGHUP' | 'SIGQUIT';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const satisfies readonly AgentSignal[];

/** The signal that prints the metrics. Unlike other signals, it does not abort a graceful leave. */
const METRICS_SIGNAL = 'SIGUSR1';

/** Serf ignores these signals, but by default they would terminate Node.js. */
const IGNORED = ['SIGUSR2', 'SIGALRM', 'SIGVTALRM', 'SIGXCPU', 'SIGIO', 'SIGPWR'] as const;

/** The signals that the original process passes to the current agent process after a restart. */
export const FORWARDED_SIGNALS = [...SIGNALS, METRICS_SIGNAL, ...IGNORED] as const;

/**
 * A signal may reach both the original process and the current agent. This is the maximum delay between the agent's own
 * copy of the signal and the forwarded copy.
 */
const MAX_COPY_DELAY_MS = 1_000;

/**
 * Creates a filter that returns false for the second copy of a signal. Ctrl-C, `pkill` and `systemctl kill` send a
 * signal to both the original process and the current agent, so the agent receives the signal twice. A second SIGINT
 * would abort the graceful leave.
 */
export function signalDeduplicator(now: () => number): (name: string, isForwarded: boolean) => boolean {
  const unpaired = new Map<string, { readonly isForwarded: boolean; readonly at: number }>();
  return (name, isForwarded) => {
    const last = unpaired.get(name);
    const isCopy =
      last !== undefined && last.isForwarded !== isForwarded && now() - last.at < MAX_COPY_DELAY_MS;
    if (isCopy) unpaired.delete(name);
    else unpaired.set(name, { isForwarded, at: now() });
    return !isCopy;
  };
}

/** The source of signals: the process, or a test. */
export interface SignalSource {
  /** Resolves as soon as a signal is pending. */
  arrived(): Promise<void>;
  take(): AgentSignal | undefined;
  /** Sets the callback that prints the metrics. Requests for the metrics are ignored until the callback is set. */
  onDumpMetrics(show: () => void): void;
}

export class SignalQueue implements SignalSource {
  readonly #pending: AgentSignal[] = [];
  #waiting: (() => void)[] = [];
  #dumpMetrics: () => void = () => undefined;

  /**
   * Queues a signal. The queue holds at most one SIGHUP. A second reload would only read the same files again, and a
   * second SIGHUP could take the slot that a SIGINT or SIGTERM needs.
   */
  push(signal: AgentSignal): void {
    const repeated = signal === 'SIGHUP' && this.#pending.includes(signal);
    if (!repeated && this.#pending.length < PENDING_SIGNALS) this.#pending.push(signal);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  arrived(): Promise<void> {
    if (this.#pending.length > 0) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  take(): AgentSignal | undefined {
    return this.#pending.shift();
  }

  onDumpMetrics(show: () => void): void {
    this.#dumpMetrics = show;
  }

  requestMetrics(): void {
    this.#dumpMetrics();
  }
}

const ignore = (): void => undefined;

/**
 * Catches the process's signals until the AbortSignal `signal` is aborted. The listeners also keep the signals from
 * terminating Node.js.
 */
export function processSignals(
  signal: AbortSignal,
  forwarder?: { onSignal: (name: NodeJS.Signals) => void },
): SignalSource {
  const queue = new SignalQueue();
  const actions = new Map<NodeJS.Signals, () => void>([
    ...SIGNALS.map((name) => [name, () => queue.push(name)] as const),
    [METRICS_SIGNAL, () => queue.requestMetrics()],
    ...IGNORED.map((name) => [name, () => undefined] as const),
  ]);
  const isNew = signalDeduplicator(() => performance.now());
  const receive = (name: NodeJS.Signals, isForwarded: boolean): void => {
    if (isNew(name, isForwarded)) actions.get(name)?.();
  };
  const listeners = new Map([...actions.keys()].map((name) => [name, () => receive(name, false)]));
  if (forwarder !== undefined) forwarder.onSignal = (name) => receive(name, true);
  for (const [name, listener] of listeners) process.on(name, listener);
  signal.addEventListener(
    'abort',
    () => {
      for (const [name, listener] of listeners) process.off(name, listener);
      // The forwarder outlives the agent after a restart, and would keep all of its state in memory.
      if (forwarder !== undefined) forwarder.onSignal = ignore;
    },
    { once: true },
  );
  return queue;
}

export interface SupervisorOptions {
  readonly signals: SignalSource;
  readonly ui: Announcer;
  /**
   * Resolves when the agent stops without a signal: after an RPC leave, a lost name conflict or exhausted join retries.
   */
  readonly ended: Promise<number>;
  /** Returns the current value, which a reload may change. */
  readonly leaveOnTerminate: () => boolean;
  readonly skipLeaveOnInterrupt: () => boolean;
  readonly leave: () => Promise<void>;
  /** Applies a changed configuration. This function reports any errors itself. */
  readonly reload: () => Promise<void>;
  /** The requests of `reeve reload`, which `reload` answers. */
  readonly reloads?: { readonly isPending: boolean; arrived(): Promise<void> };
  readonly dumpMetrics: () => void;
  /** Resolves after `ms`. Must not keep the process alive. */
  readonly sleep: (ms: number) => Promise<void>;
}

/**
 * Waits until the agent should exit, and returns the exit code. If `restart` resolves first, returns the result of
 * `restart` instead. The caller shuts everything down.
 */
export async function supervise<R extends object = never>(
  options: SupervisorOptions,
  restart: Promise<R> = new Promise(() => undefined),
): Promise<number | R> {
  const { ui, signals, reloads } = options;
  signals.onDumpMetrics(options.dumpMetrics);
  // Each race leaves a callback on the promises that stay pending, so these sources are subscribed to only once.
  let wake = (): void => undefined;
  let isOver = false;
  let isSubscribed = false;
  const outcome = Promise.race([options.ended, restart]);
  const end = (): void => {
    isOver = true;
    wake();
  };
  const onSignal = (): void => {
    isSubscribed = false;
    wake();
  };
  outcome.then(end, end);
  for (;;) {
    if (!isSubscribed) void signals.arrived().then(onSignal);
    isSubscribed = true;
    await new Promise<void>((resolve) => {
      wake = resolve;
      if (isOver) resolve();
      else void reloads?.arrived().then(resolve);
    });
    const next = signals.take();
    if (next === undefined) {
      if (isOver) return outcome;
      if (reloads?.isPending === true) await options.reload();
      continue;
    }
    ui.heading(`Caught signal: ${GO_SIGNAL_NAMES[next]}`);
    if (next === 'SIGHUP') {
      await options.reload();
      continue;
    }
    return isGraceful(next, options) ? await leaveGracefully(options) : 1;
  }
}

function isGraceful(signal: AgentSignal, options: SupervisorOptions): boolean {
  if (signal === 'SIGINT') return !options.skipLeaveOnInterrupt();
  return signal === 'SIGTERM' && options.leaveOnTerminate();
}

/**
 * Leaves the cluster. Returns when the leave completes, the agent stops, another signal arrives, or three seconds have
 * passed.
 */
async function leaveGracefully(options: SupervisorOptions): Promise<number> {
  options.ui.heading('Gracefully shutting down agent...');
  let over = false;
  const left = options.leave().then(
    () => 0,
    (error: unknown) => {
      // Keep waiting, because an RPC leave may already be in progress and will stop the agent.
      if (!over) options.ui.error(`Error: ${messageOf(error)}`);
      return new Promise<number>(() => undefined);
    },
  );
  const secondSignal = options.signals.arrived().then(() => 1);
  const late = options.sleep(GRACEFUL_TIMEOUT_MS).then(() => 1);
  const code = await Promise.race([left, options.ended, secondSignal, late]);
  over = true;
  return code;
}
