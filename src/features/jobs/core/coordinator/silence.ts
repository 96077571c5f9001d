import type { TargetState } from '../../../../api/jobs.ts';
import type { Millis } from '../../../../base/machine.ts';
import type { MemberView } from './parts.ts';

/**
 * How long the coordinator waits for a silent target (a target that does not answer) that has failed or left. The time
 * is long enough for an agent to restart.
 */
export const MAX_FAILED_SILENCE_MS = 10_000;
/**
 * How long the coordinator waits for a silent target that is alive. The limit also applies if the target is not in the
 * member list, because this agent may not have rejoined the cluster yet.
 */
export const MAX_SILENCE_MS = 60_000;
/** How long the coordinator waits for a rebooting target that has not reported its own time limit. */
export const MAX_REBOOT_SILENCE_MS = 600_000;

const POLL_INTERVAL_MS = 2_000;
/** With many active targets, the poll interval grows so that the coordinator stays below this rate. */
const MAX_POLLS_PER_SECOND = 50;

export const pollIntervalMs = (activeTargets: number): number =>
  Math.max(POLL_INTERVAL_MS, (1_000 * activeTargets) / MAX_POLLS_PER_SECOND);

/** What a coordinator knows about a target that may be running the job and does not answer. */
export interface Silence {
  readonly since: Millis;
  readonly member: MemberView | undefined;
  /** The last state that the target has reported. */
  readonly state: TargetState;
  /** The latest time at which the target will have a result, according to the target's last report. */
  readonly activeUntil: Millis | undefined;
  /** True after `job cancel -kill`, which ends the wait for a reboot. */
  readonly isKilled: boolean;
}

/**
 * True if a reboot can explain the silence. This holds for a reboot job in any state, because the host may shut down
 * before its last reports are sent. The agent may also leave the cluster during the shutdown.
 */
const mayBeRebooting = ({ member, state }: Silence): boolean =>
  state === 'rebooting' || member?.job?.reboot === true;

/** Returns the time at which the target gets the result `unknown`. */
export function lostAt(silence: Silence): Millis {
  const { since, member, activeUntil, isKilled } = silence;
  const limit = member === undefined || member.status === 'alive' ? MAX_SILENCE_MS : MAX_FAILED_SILENCE_MS;
  return Math.max(
    since + limit,
    mayBeRebooting(silence) && !isKilled ? (activeUntil ?? since + MAX_REBOOT_SILENCE_MS) : 0,
  );
}

/**
 * Returns the time at which a silent target stops counting against `-batch`. A target that has started the job counts
 * until it leaves the cluster or its time limit passes. A target that has not started the job may still start the job
 * when the target's agent returns. Such a target counts until it has left the cluster and its time limit has also
 * passed.
 */
export function releasedAt({ since, member, state, activeUntil }: Silence): Millis {
  const hasLeft = member?.status === 'left';
  const hasStarted = state !== 'starting' && state !== 'draining';
  if (hasLeft && hasStarted) return since;
  return (hasStarted || hasLeft ? activeUntil : undefined) ?? Number.POSITIVE_INFINITY;
}
