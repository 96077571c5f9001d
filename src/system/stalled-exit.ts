import { sleep } from './timers.ts';

const MAX_DISK_WAIT_MS = 5_000;
const POLL_MS = 20;

/** True while a call of `node:fs` is in the thread pool. */
function isUsingDisk(): boolean {
  return process.getActiveResourcesInfo().some((name) => /^(?:FSReq|CloseReq)/.test(name));
}

/**
 * Waits until the process can exit. `process.exit` waits for the thread pool, so it never returns while a write is
 * stalled. In that case, the process ends itself with a signal. Service managers count SIGTERM as a clean exit.
 */
export async function prepareExit(code: number): Promise<void> {
  const giveUpAt = performance.now() + MAX_DISK_WAIT_MS;
  while (isUsingDisk()) {
    if (performance.now() > giveUpAt) {
      process.removeAllListeners('SIGTERM').kill(process.pid, code === 0 ? 'SIGTERM' : 'SIGKILL');
      return;
    }
    await sleep(POLL_MS);
  }
}
