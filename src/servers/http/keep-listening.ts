import { hostPort } from '../../base/address.ts';
import { codeOf, systemText } from '../../system/errors.ts';
import { ownerOfPort } from '../../system/programs/processes.ts';
import { sleep } from '../../system/timers.ts';
import type { HttpListener } from './listener.ts';

const RETRY_MS = 10_000;

export interface ListeningOptions {
  /** The listener's name in log lines. */
  readonly label: string;
  readonly host: string;
  readonly port: number;
  readonly listen: () => Promise<HttpListener>;
  readonly log: (level: 'INFO' | 'WARN', text: string) => void;
}

export interface Listening {
  /** The number of rejected requests for each reason. Empty while the port is not bound. */
  readonly counters: ReadonlyMap<string, number>;
  /** Why the port is not bound. Undefined unless the last attempt failed. */
  readonly error: string | undefined;
  close(): Promise<void>;
}

/** Runs a listener until it is closed. A node can be a member without the listener, so a failed bind is retried. */
export function keepListening({ label, host, port, listen, log }: ListeningOptions): Listening {
  const ended = new AbortController();
  const { signal } = ended;
  let open: HttpListener | undefined;
  let lastError: string | undefined;
  const run = async (): Promise<void> => {
    while (!signal.aborted) {
      try {
        await using listener = await listen();
        [open, lastError] = [listener, undefined];
        log('INFO', `${label} server listening on http://${hostPort({ ip: host, port: listener.port })}/`);
        await sleep(Number.POSITIVE_INFINITY, { signal, ref: false });
      } catch (error) {
        const text = `${label} cannot listen at ${hostPort({ ip: host, port })}: ${systemText(error)}`;
        if (text !== lastError) {
          const owner = codeOf(error) === 'EADDRINUSE' ? ownerOfPort({ ip: host, port }, ['tcp']) : undefined;
          const by = owner === undefined ? '' : ` (by ${owner})`;
          log('WARN', `${text}${by}; the agent keeps running and will retry`);
        }
        lastError = text;
        await sleep(RETRY_MS, { signal, ref: false });
      }
    }
  };
  const running = run();
  return {
    get counters() {
      return open?.counters ?? new Map();
    },
    get error() {
      return lastError;
    },
    async close() {
      ended.abort();
      await running;
    },
  };
}
