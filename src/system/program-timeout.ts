import { statusOf } from './processes.ts';
import { startTimeout } from './timers.ts';

/** How long Node.js may take to report the exit of a process. */
export const MAX_EXIT_DELAY_MS = 1_000;

/**
 * Calls `action` after `ms`, unless the returned function is called first. Call that function when the exit of the child
 * process is reported. If the process has exited while the agent was stalled, `action` waits for that report.
 */
export function startProgramTimeout(pid: number | undefined, ms: number, action: () => void): () => void {
  const expire = (): void => {
    // The wait is limited, because a process also looks like a zombie if only its main thread has exited.
    if (pid !== undefined && statusOf(pid)?.isZombie === true)
      cancel = startTimeout(action, MAX_EXIT_DELAY_MS, true);
    else action();
  };
  let cancel = startTimeout(expire, ms, true);
  return () => cancel();
}
