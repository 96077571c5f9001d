import { formatDuration } from '../../base/duration.ts';
import { plural } from '../../base/text.ts';
import type { WaitOptions } from '../../feature-api/drain.ts';
import { type Answer, askEach } from '../../system/platform/ask.ts';
import { type Clock, sleep } from '../../system/platform/clock.ts';
import type { DrainReply, SendDrainRequest } from './messages.ts';
import { startPollTimeout } from './timeout.ts';

/**
 * The pause between two polls is this fraction of the time since the first poll, but stays between `MIN_PAUSE_MS` and
 * `MAX_PAUSE_MS`. A fast balancer is therefore noticed quickly, and a blocked balancer receives few requests.
 */
const PAUSE_SHARE = 0.2;
const MIN_PAUSE_MS = 100;
const MAX_PAUSE_MS = 2_000;

/** A message lists at most this many unconfirmed members with their reasons. */
const MAX_REASONS = 3;
/** The maximum length of a reason or a warning that another member reports. Both may contain commands. */
const MAX_REASON_CHARS = 1_200;
/** The number of ports that are taken from one reply. */
const MAX_PORTS = 64;

const NO_ANSWER = 'the member has not answered';

export interface ConfirmationParts {
  readonly clock: Clock;
  readonly send: SendDrainRequest;
  /** Returns this host's own addresses, which a balancer searches for in its files. */
  readonly addresses: () => readonly string[];
  /** Returns this host's maintenance tag. Throws if the wait must fail because the maintenance state has changed. */
  readonly maintenanceTag: () => string;
  /** Returns the members that are still worth waiting for. Any other member no longer has to confirm. */
  readonly awaited: () => readonly string[];
}

export interface Confirmations {
  /**
   * Names the members that did not confirm the maintenance state in time, with their reasons. Undefined if every member
   * has confirmed.
   */
  readonly missing: string | undefined;
  /** Describes a failed wait. It ends early, as `refused`, if only an operator can remove the remaining obstacles. */
  readonly failure: string;
  /** The names of all members in `missing`. */
  readonly unconfirmed: readonly string[];
  /** Names the members that confirmed with a warning, for example about a load balancer that is not running. */
  readonly warning: string | undefined;
  /** True if one of the members cannot confirm a drain, for example because it is a Serf agent. */
  readonly hasLegacy: boolean;
  readonly dnsTtlMs: number;
  /** The fixed ports to which the balancers send this host's requests. */
  readonly ports: ReadonlySet<number>;
}

/** Polls the members until each member has applied this host's maintenance state, or until the timeout. */
export async function collectConfirmations(
  { clock, send, addresses, maintenanceTag, awaited }: ConfirmationParts,
  members: readonly string[],
  { timeoutMs, signal, onWaiting }: WaitOptions,
): Promise<Confirmations> {
  const obstacles = new Map(members.map((member) => [member, NO_ANSWER]));
  const warnings = new Map<string, string>();
  const refusing = new Set<string>();
  const isDecided = (): boolean => [...obstacles.keys()].every((member) => refusing.has(member));
  const ports = new Set<number>();
  let hasLegacy = false;
  let dnsTtlMs = 0;
  const onAnswer = (member: string, answer: Answer<DrainReply<'drain-confirm'>>): void => {
    if (answer.kind === 'legacy') hasLegacy = true;
    const reply = answer.kind === 'reply' ? answer.reply : undefined;
    dnsTtlMs = Math.max(dnsTtlMs, reply?.dnsTtlMs ?? 0);
    for (const port of reply?.ports?.slice(0, MAX_PORTS) ?? []) ports.add(port);
    if (reply?.warning !== undefined) warnings.set(member, reply.warning.slice(0, MAX_REASON_CHARS));
    if (reply?.isFinal === true) refusing.add(member);
    else refusing.delete(member);
    const obstacle = obstacleIn(answer);
    if (obstacle === undefined) obstacles.delete(member);
    else obstacles.set(member, obstacle.slice(0, MAX_REASON_CHARS));
  };
  const expired = new AbortController();
  const cancelTimeout = startPollTimeout(clock, timeoutMs, () => expired.abort());
  const ended = AbortSignal.any([signal, expired.signal]);
  const beganAt = clock.now();
  let reported = '';
  try {
    while (!ended.aborted) {
      const names = new Set(awaited());
      for (const member of obstacles.keys()) if (!names.has(member)) obstacles.delete(member);
      const message = { maint: maintenanceTag(), addresses: addresses() };
      await askEach(send, [...obstacles.keys()], {
        topic: 'drain-confirm',
        message,
        signal: ended,
        onAnswer,
      });
      if (isDecided() || ended.aborted) break;
      const text = `waiting for ${describe(obstacles)}`;
      if (text !== reported) onWaiting?.(text);
      reported = text;
      const pauseMs = PAUSE_SHARE * (clock.now() - beganAt);
      await sleep(clock, Math.min(MAX_PAUSE_MS, Math.max(MIN_PAUSE_MS, pauseMs)), ended);
    }
  } finally {
    cancelTimeout();
  }
  signal.throwIfAborted();
  const warning = warnings.size === 0 ? undefined : `on ${describe(warnings)}`;
  return {
    missing: obstacles.size === 0 ? undefined : describe(obstacles),
    failure: isDecided() ? 'refused' : `not confirmed within ${formatDuration(timeoutMs)}`,
    unconfirmed: [...obstacles.keys()],
    warning,
    hasLegacy,
    dnsTtlMs,
    ports,
  };
}

function obstacleIn(answer: Answer<DrainReply<'drain-confirm'>>): string | undefined {
  if (answer.kind === 'silent') return `${NO_ANSWER} (${answer.reason})`;
  return answer.kind === 'reply' ? answer.reply.obstacle : undefined;
}

function describe(obstacles: ReadonlyMap<string, string>): string {
  const shown = [...obstacles].slice(0, MAX_REASONS).map(([member, reason]) => `${member}: ${reason}`);
  const more = obstacles.size - shown.length;
  return [...shown, ...(more > 0 ? [`and ${plural(more, 'other member')}`] : [])].join('; ');
}
