import { formatDuration } from '../../base/duration.ts';
import { CodedError } from '../../base/errors.ts';
import { listed } from '../../base/format.ts';
import type { Millis } from '../../base/machine.ts';
import { isAbsentEphemeral } from '../../events/ephemeral.ts';
import type { WaitOptions } from '../../feature-api/drain.ts';
import { sleep } from '../../system/platform/clock.ts';
import { isInMaintenance } from '../../view-policy/balancer.ts';
import { isExcused, unexcusedAbsentees } from './absent-balancers.ts';
import { collectConfirmations } from './confirmations.ts';
import type { DrainerParts } from './drainer.ts';
import { awaitHandovers, type ShutdownParts } from './shutdown.ts';
import { stoppedMembers } from './survey.ts';

type WaitParts = Pick<
  DrainerParts,
  'clock' | 'self' | 'send' | 'addresses' | 'members' | 'expectedBack' | 'maintenanceTag'
>;

/** A proxy's reload command may return shortly before the old process stops accepting connections. */
const RELOAD_MS: Millis = 1_000;

/**
 * Waits until every alive member has applied this host's maintenance mode, for `reeve maint on -wait`. Resolves with notes
 * for the operator. Rejects with `ERR_DRAIN`.
 * @param balancers the members that are known to list this host. They must confirm even if their agent is down.
 */
export async function awaitMaintenance(
  parts: WaitParts,
  balancers: readonly string[],
  options: WaitOptions,
): Promise<string[]> {
  const { clock, send, addresses, members } = parts;
  const { timeoutMs, signal } = options;
  const endsAt = clock.now() + timeoutMs;
  const maintenanceTag = (): string => {
    const tag = parts.maintenanceTag();
    if (tag !== '') return tag;
    throw new CodedError('ERR_DRAIN', 'maintenance mode has ended, so this host is in service');
  };
  const named = (wanted: string) =>
    members().flatMap((member) =>
      member.status === wanted && !isAbsentEphemeral(member) ? [member.name] : [],
    );
  const stoppedNow = (): string[] => stoppedMembers(members(), parts.expectedBack());
  const absentBalancers = (): string[] =>
    unexcusedAbsentees(parts).filter((name) => balancers.includes(name));
  const awaited = (): string[] => {
    const excused = new Set(
      members()
        .filter(isExcused)
        .map(({ name }) => name),
    );
    const present = [...named('alive'), ...named('leaving'), ...stoppedNow()];
    return [...present.filter((name) => !excused.has(name)), ...absentBalancers()];
  };
  const { missing, failure, unconfirmed, warning, hasLegacy, dnsTtlMs } = await collectConfirmations(
    { clock, send, addresses, maintenanceTag, awaited },
    [...named('alive'), ...balancers],
    options,
  );
  const failed = named('failed').sort();
  const stopped = stoppedNow();
  const drained = new Set(
    members()
      .filter(isInMaintenance)
      .map(({ name }) => name),
  );
  if (unconfirmed.some((name) => name === parts.self || !drained.has(name))) {
    const down = [...new Set([...stopped, ...absentBalancers()])].filter((name) =>
      unconfirmed.includes(name),
    );
    const fix =
      down.length === 0
        ? ''
        : `. Start the agent on ${listed(down)}, which is down, or use 'reeve force-leave' for a host that is gone`;
    throw new CodedError(
      'ERR_DRAIN',
      `the drain was ${failure} by ${missing}. This host stays in maintenance mode, but may still receive requests; fix the cause and repeat the command, or run 'reeve maint off'${fix}`,
    );
  }
  const leftMs = Math.max(0, endsAt - clock.now());
  await sleep(clock, Math.min(leftMs, Math.max(RELOAD_MS, dnsTtlMs)), signal);
  signal.throwIfAborted();
  maintenanceTag();
  return [
    warning !== undefined && warning,
    missing !== undefined && `a load balancer that is in maintenance may still list this host: ${missing}`,
    dnsTtlMs > leftMs && `cached DNS answers may list this host for up to ${formatDuration(dnsTtlMs)}`,
    hasLegacy &&
      'Serf agents and programs that use the library cannot confirm a drain, so a load balancer on such a member may still list this host',
    failed.length > 0 && `a load balancer on a failed member may still list this host: ${listed(failed)}`,
    stopped.length > 0 &&
      `a load balancer whose agent is stopped may still list this host: ${listed(stopped)}`,
  ].filter((note) => note !== false);
}

/**
 * Waits until this host owns no duty, and other members have acquired those that it had. Rejects with `ERR_DRAIN`.
 * @param held the duties that this host had before its maintenance began
 */
export async function awaitDuties(
  parts: Pick<ShutdownParts, 'clock' | 'duties' | 'signal'>,
  held: readonly string[],
  timeoutMs: Millis,
): Promise<void> {
  const pending = await awaitHandovers(parts, new Set([...held, ...parts.duties.held()]), timeoutMs);
  if (pending === undefined) return;
  throw new CodedError(
    'ERR_DRAIN',
    `the duties were not handed over within ${formatDuration(timeoutMs)} (waiting for ${pending}). This host stays in maintenance mode; see 'reeve duty list', and repeat the command or raise -timeout`,
  );
}
