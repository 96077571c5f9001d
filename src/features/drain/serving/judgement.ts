// The definition of "serving". Every rule of a run, `status`, `health` and `why` get their answers from this function.

import type { PortCheck, ServerState } from '../../../api/serving.ts';
import type { HaproxyState, Pool, PoolServer, ProbeResult } from '../../../feature-api/pools.ts';

export interface Evidence {
  /** Undefined while the probe is running. */
  readonly probe: ProbeResult | undefined;
  /** True if the step at which the probe has failed has passed in this pool before. */
  readonly isProven: boolean;
  /** True if something must listen on the port, because the pool is a proxy's, or the member's own check uses the port. */
  readonly mustListen: boolean;
  readonly haproxy: HaproxyState | undefined;
  /** True if HAProxy's check does more than connect. */
  readonly hasApplicationCheck: boolean;
  /** False if HAProxy's check may select some of the working servers, such as a database's primary. */
  readonly isRejectionFault: boolean;
}

export interface Judgement {
  readonly state: ServerState;
  readonly reason?: string;
  readonly isRejected?: boolean;
}

export const hasConnected = ({ outcome }: ProbeResult): boolean =>
  outcome !== 'refused' && outcome !== 'silent';

export function judgementOf(evidence: Evidence): Judgement {
  const { probe, isProven, mustListen, haproxy, hasApplicationCheck, isRejectionFault } = evidence;
  const hasFailed = probe !== undefined && probe.outcome !== 'answered';
  if (hasFailed && (isProven || (probe.outcome === 'refused' && mustListen)))
    return { state: 'failing', reason: probe.text };
  const rejection = { reason: "HAProxy's check fails", isRejected: true };
  // A check that only connects cannot select among working servers.
  if (haproxy === 'down' && (isRejectionFault || !hasApplicationCheck))
    return { state: 'failing', ...rejection };
  if (probe === undefined) return { state: 'pending', reason: 'the server has not answered yet' };
  if (haproxy === 'down' && hasConnected(probe)) return { state: 'standby', ...rejection };
  if (haproxy === 'rising' || (haproxy === 'unchecked' && hasApplicationCheck))
    return { state: 'starting', reason: "HAProxy's check has not passed yet" };
  // A server that accepts the connection, and has never answered in HTTP, may speak something else to other hosts.
  if (!hasFailed || probe.outcome === 'garbled') return { state: 'serving' };
  const isVouchedFor = haproxy === 'up' && (hasApplicationCheck || probe.outcome !== 'error');
  return isVouchedFor ? { state: 'serving' } : { state: 'unknown', reason: probe.text };
}

/** Chooses the request of a server's probe among its member's checks. Undefined means that the probe only connects. */
export function requestFor(
  { protocol }: Pick<Pool, 'protocol'>,
  { port }: Pick<PoolServer, 'port'>,
  checks: readonly PortCheck[],
): PortCheck['http'] {
  if (protocol === 'wrapped') return undefined;
  const own = checks.find((check) => check.port === port && check.http !== undefined);
  if (own !== undefined || protocol !== 'http') return own?.http;
  // A proxy on the member may lead from the listed port to the checked one.
  const other = checks.find(({ http }) => http !== undefined)?.http;
  return other && { ...other, isTls: port === 443 };
}
