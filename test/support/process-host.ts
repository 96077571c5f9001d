import { setTimeout as sleep } from 'node:timers/promises';
import { systemHost } from '../../src/agent/config/host.ts';
import type { ProcessHost } from '../../src/agent/process-host.ts';

/** The environment for an agent that runs inside the test's process. */
export function processHost(
  given: Pick<ProcessHost, 'env' | 'out' | 'signals'> & Partial<ProcessHost>,
): ProcessHost {
  return {
    uid: process.getuid?.() ?? -1,
    err: given.out,
    host: systemHost,
    now: () => new Date(),
    sleep: (ms, signal) => sleep(ms, undefined, { ref: false, signal }).catch(() => undefined),
    ...given,
  };
}
