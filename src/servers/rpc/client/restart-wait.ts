import { CodedError, messageOf } from '../../../base/errors.ts';
import { sleep } from '../../../system/timers.ts';
import { RPC_ERRORS } from '../protocol.ts';

const MAX_RESTART_WAIT_MS = 15_000;
const RETRY_MS = 100;

/** The agent has closed the connection for a restart, and has not run the request. */
export class RestartNotice extends CodedError {
  constructor() {
    super('ERR_RPC_CLOSED', RPC_ERRORS.clientClosed);
  }
}

/** True if nothing listens, or if the listener has closed the connection. */
function isAway(error: unknown): boolean {
  return error instanceof CodedError && ['ERR_RPC_CONNECT', 'ERR_RPC_CLOSED'].includes(error.code);
}

/** Repeats `connect` until the agent's new process answers. */
export async function awaitRestart(
  connect: () => Promise<void>,
  signal: AbortSignal,
  limitMs = MAX_RESTART_WAIT_MS,
): Promise<void> {
  const endsAt = performance.now() + limitMs;
  for (;;) {
    await sleep(RETRY_MS, { signal });
    try {
      return await connect();
    } catch (error) {
      if (signal.aborted || !isAway(error)) throw error;
      if (performance.now() < endsAt) continue;
      throw new CodedError(
        'ERR_RPC_TIMEOUT',
        `the agent is restarting and has not returned within ${limitMs / 1_000}s (${messageOf(error)}), so the request was not run; check the agent's log`,
      );
    }
  }
}
