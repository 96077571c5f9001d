import { CodedError, messageOf } from '../../../base/errors.ts';
import { sleep } from '../../../system/timers.ts';
import { RPC_ERRORS } from '../protocol.ts';

const MAX_RESTART_WAIT_MS = 15_000;
const RETRY_MS = 100;
/** Without a notice, the agent has probably stopped. A second attempt covers the moment in which the address changes hands. */
const MAX_ATTEMPTS_WITHOUT_NOTICE = 2;

/** The connection was closed before the request could run. A failed write also discards an unread restart notice. */
export class UnsentRequestError extends CodedError {
  constructor(options?: ErrorOptions) {
    super('ERR_RPC_CLOSED', RPC_ERRORS.clientClosed, options);
  }
}

/** The agent has announced a restart, and has not run the request. */
export class RestartNotice extends UnsentRequestError {}

/** True if nothing listens, or if the listener has closed the connection. */
function isAway(error: unknown): boolean {
  return error instanceof CodedError && ['ERR_RPC_CONNECT', 'ERR_RPC_CLOSED'].includes(error.code);
}

/** Repeats `connect` until the agent's new process answers. Throws `reason` if nothing shows that the agent restarts. */
export async function awaitRestart(
  reason: UnsentRequestError,
  connect: () => Promise<void>,
  signal: AbortSignal,
  limitMs = MAX_RESTART_WAIT_MS,
): Promise<void> {
  const endsAt = performance.now() + limitMs;
  let isAnnounced = reason instanceof RestartNotice;
  for (let attempt = 1; ; attempt += 1) {
    await sleep(RETRY_MS, { signal });
    try {
      return await connect();
    } catch (error) {
      if (signal.aborted || !isAway(error)) throw error;
      isAnnounced ||= error instanceof RestartNotice;
      if (!isAnnounced && attempt >= MAX_ATTEMPTS_WITHOUT_NOTICE) throw reason;
      if (performance.now() < endsAt) continue;
      throw new CodedError(
        'ERR_RPC_TIMEOUT',
        `the agent is restarting and has not returned within ${limitMs / 1_000}s (${messageOf(error)}), so the request was not run; check the agent's log`,
      );
    }
  }
}
