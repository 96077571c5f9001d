import type { ServiceCatalog } from '../api/services.ts';
import type { Millis } from '../base/machine.ts';

/**
 * After joining, the server waits at most this long for missing service definitions. The server then answers with the
 * definitions that have arrived.
 */
const MAX_CATALOG_WAIT_MS: Millis = 5_000;

interface Source {
  readonly hasJoined: () => boolean;
  readonly services: Pick<ServiceCatalog, 'pending'>;
  readonly clock: { now(): Millis };
}

/** Returns a test that stays true once this agent has joined and has the service definitions of the other members. */
export function readiness({ hasJoined, services, clock }: Source): () => boolean {
  let joinedAt: Millis | undefined;
  let isReady = false;
  return () => {
    if (joinedAt === undefined && !hasJoined()) return false;
    joinedAt ??= clock.now();
    isReady ||= services.pending().length === 0 || clock.now() - joinedAt >= MAX_CATALOG_WAIT_MS;
    return isReady;
  };
}
