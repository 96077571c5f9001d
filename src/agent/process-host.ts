import { type ConfigHost, systemHost } from '../config/host.ts';
import type { FeatureHost } from '../feature/host.ts';
import { isJournal } from '../log/journal.ts';
import { type LineWriter, processWriter, writerAfter } from '../log/output.ts';
import { collectWhenQuiet } from '../system/idle-gc.ts';
import type { Environment } from '../system/programs.ts';
import { ServiceManager } from '../system/service-manager.ts';
import { sleep } from '../system/timers.ts';
import { processSignals, type SignalSource } from './signals.ts';

/** What the agent takes from its process; tests bring their own. */
export interface ProcessHost {
  readonly env: Environment;
  /** Numeric user id; -1 where there is none. */
  readonly uid: number;
  readonly out: LineWriter;
  readonly err: LineWriter;
  /** `out` is systemd's journal. */
  readonly journal?: boolean | undefined;
  readonly host: ConfigHost;
  readonly now: () => Date;
  /** Catches signals until the abort. */
  readonly signals: (until: AbortSignal) => SignalSource;
  /** Resolves after the time, or at once on the abort; never keeps the process alive. */
  readonly sleep: (ms: number, until?: AbortSignal) => Promise<void>;
  /** Gives memory back after busy times, until the abort; absent where others live in the process. */
  readonly startIdleGc?: ((members: () => number, until: AbortSignal) => void) | undefined;
  /** Reads the files of the page that the HTTP server shows, by their paths; absent for none. */
  readonly page?: (() => ReadonlyMap<string, Uint8Array>) | undefined;
  /** systemd, where it waits to hear that the agent is up; absent outside of a service. */
  readonly manager?: ServiceManager | undefined;
}

/** What the agent's servers work with. */
export type AgentContext = FeatureHost & { readonly processHost: ProcessHost };

/** The process itself. */
export function currentProcess(page?: ProcessHost['page']): ProcessHost {
  const out = processWriter(process.stdout);
  const err = writerAfter(out, processWriter(process.stderr));
  // Also the last words of an agent that breaks.
  process.once('exit', () => void Promise.all([out.flush(), err.flush()]));
  return {
    page,
    env: process.env,
    uid: process.getuid?.() ?? -1,
    out,
    err,
    journal: isJournal(process.env['JOURNAL_STREAM']),
    host: systemHost,
    now: () => new Date(),
    signals: processSignals,
    sleep: (ms, signal) => sleep(ms, { signal, ref: false }),
    startIdleGc: collectWhenQuiet,
    manager: ServiceManager.take(process.env),
  };
}
