// Drains this host before it shuts down, and returns it to service after the boot.

import type { MaintRecord, ShutdownResult } from '../../api/maintenance.ts';
import { messageOf } from '../../base/errors.ts';
import { listed } from '../../base/format.ts';
import type { Millis } from '../../base/machine.ts';
import { MAX_CHECKS_WAIT_MS } from '../../feature-api/drain.ts';
import { askEach } from '../../system/platform/ask.ts';
import { sleep, within } from '../../system/platform/clock.ts';
import { collectConfirmations } from './confirmations.ts';
import { type DrainerParts, SUCCESSOR_GOSSIP_MS } from './drainer.ts';
import type { SendDrainRequest } from './messages.ts';
import { pollUntilClear } from './poll.ts';

/** reeve-drain.service allows 20 s, which includes the start of the command. */
const MAX_DRAIN_MS: Millis = 18_000;
/** A member that does not answer the survey in this time counts as unable to confirm. */
const MAX_ANSWER_MS: Millis = 2_000;
const MAX_SURVEY_MS: Millis = 8_000;
/** The default of a job's `drain_wait`. */
const OPEN_CONNECTIONS_MS: Millis = 5_000;
/** The time that a balancer is assumed to have needed for a removal that it finished before the shutdown. */
const REMOVAL_MS: Millis = 3_000;
const POLL_MS: Millis = 100;

export interface ShutdownParts extends Omit<DrainerParts, 'maintenance' | 'balancerUnits' | 'serving'> {
  readonly maintenance: {
    readonly record: Pick<MaintRecord, 'since'>;
    readonly isKeptByJob: boolean;
    readonly shutdownChecks: readonly string[] | undefined;
    beginForShutdown(checks: readonly string[]): void;
    endForShutdown(why: string): void;
  };
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
}

/** Resolves within `MAX_DRAIN_MS`. */
export async function drainForShutdown(parts: ShutdownParts): Promise<ShutdownResult> {
  const { clock, checks, duties, maintenance, maintenanceTag } = parts;
  const endsAt = clock.now() + MAX_DRAIN_MS;
  const leftMs = (): Millis => Math.max(0, endsAt - clock.now());
  // The survey comes first, because no balancer lists the host for long once the maintenance has begun.
  const { balancers, hasBalancers, skipped } = await findBalancers(parts);
  const held = new Set(duties.held());
  const wasInMaintenance = maintenanceTag() !== '' && maintenance.shutdownChecks === undefined;
  // A balancer that has just removed this host no longer lists it, but may still have open connections to it.
  const mayHaveTraffic = balancers.length > 0 || (wasInMaintenance && hasBalancers);
  if (!wasInMaintenance)
    maintenance.beginForShutdown(
      checks.checkStates().flatMap(({ name, isFailing }) => (isFailing ? [] : [name])),
    );
  const results = await Promise.all([
    mayHaveTraffic
      ? awaitRemoval(parts, balancers, leftMs, wasInMaintenance ? timeDrained(parts) : 0)
      : undefined,
    awaitHandovers(parts, held, leftMs()),
  ]);
  const missing = results.filter((text) => text !== undefined).join('; ');
  const outcome = outcomeText(missing, mayHaveTraffic);
  const note = skipped.length === 0 ? '' : ` These members cannot confirm a drain: ${listed(skipped)}.`;
  return { isComplete: missing === '', text: outcome + note };
}

function outcomeText(missing: string, mayHaveTraffic: boolean): string {
  if (missing !== '')
    return `The drain is incomplete, so requests may be lost. It was still waiting for ${missing}.`;
  return mayHaveTraffic ? 'This host is drained.' : 'No load balancer reports that it lists this host.';
}

/** Ends the maintenance of a shutdown when the checks that passed before it pass again. Never rejects. */
export async function returnAfterBoot({ clock, checks, maintenance, signal }: ShutdownParts): Promise<void> {
  const wanted = maintenance.shutdownChecks;
  if (wanted === undefined) return;
  const ended = new AbortController();
  const unpassed = checks.recheck(ended.signal, (name) => wanted.includes(name));
  const options = { timeoutMs: MAX_CHECKS_WAIT_MS, signal };
  const problems = await pollUntilClear(clock, unpassed, POLL_MS, options).catch(messageOf);
  ended.abort();
  // Another list belongs to a later shutdown.
  if (signal.aborted || maintenance.shutdownChecks !== wanted) return;
  maintenance.endForShutdown(
    problems === undefined
      ? 'the checks pass after the boot'
      : "the checks did not pass in time after the boot; see 'reeve checks'",
  );
}

/** Finds the other members that list this host. systemd refuses the reloads of this host's own renderers during a shutdown. */
async function findBalancers({ clock, self, send, members, signal }: ShutdownParts) {
  const others = members().flatMap(({ name, status }) => (status === 'alive' && name !== self ? [name] : []));
  const skipped = new Set(others);
  const balancers: string[] = [];
  let hasBalancers = false;
  const ended = new AbortController();
  const sendBriefly: SendDrainRequest = (member, topic, message, until) =>
    send(member, topic, message, until, MAX_ANSWER_MS);
  const asked = askEach(sendBriefly, others, {
    topic: 'drain-survey',
    message: {},
    signal: AbortSignal.any([signal, ended.signal]),
    onAnswer(member, answer) {
      if (answer.kind !== 'reply') return;
      skipped.delete(member);
      hasBalancers ||= answer.reply.isBalancer;
      if (answer.reply.listsSender) balancers.push(member);
    },
  });
  await within(clock, MAX_SURVEY_MS, asked);
  ended.abort();
  signal.throwIfAborted();
  return { balancers, hasBalancers, skipped: [...skipped].sort() };
}

/** Estimates how long ago the balancers applied the current maintenance. A job has its own wait for open connections. */
function timeDrained({ clock, maintenance: { record, isKeptByJob } }: ShutdownParts): Millis {
  if (record.since === undefined) return 0;
  return Math.max(0, clock.wall() - Date.parse(record.since) - (isKeptByJob ? 0 : REMOVAL_MS));
}

/**
 * Resolves with the balancers that have not confirmed, if there are any.
 * @param drainedMs shortens the wait for DNS caches and open connections, if every balancer confirms at once
 */
async function awaitRemoval(
  parts: ShutdownParts,
  balancers: readonly string[],
  leftMs: () => Millis,
  drainedMs: Millis,
): Promise<string | undefined> {
  const { clock, members, signal } = parts;
  const awaited = () => members().flatMap(({ name, status }) => (status === 'alive' ? [name] : []));
  let elapsedMs = drainedMs;
  const onWaiting = (): void => {
    elapsedMs = 0;
  };
  const options = { timeoutMs: leftMs(), signal, onWaiting };
  const { missing, dnsTtlMs } = await collectConfirmations({ ...parts, awaited }, balancers, options);
  await sleep(clock, Math.min(leftMs(), Math.max(0, dnsTtlMs + OPEN_CONNECTIONS_MS - elapsedMs)), signal);
  return missing;
}

/** Resolves with what the handovers still wait for, if anything. */
export async function awaitHandovers(
  { clock, duties, signal }: Pick<ShutdownParts, 'clock' | 'duties' | 'signal'>,
  held: ReadonlySet<string>,
  timeoutMs: Millis,
): Promise<string | undefined> {
  const settledAt = clock.now() + Math.min(SUCCESSOR_GOSSIP_MS, timeoutMs / 2);
  let obstacles: readonly string[] = ['the duties to move'];
  const read = async () => {
    obstacles = await duties.handovers(held, clock.now() >= settledAt);
    return obstacles;
  };
  // A poll that waits for another member's answer would overrun the timeout.
  await within(clock, timeoutMs, pollUntilClear(clock, read, POLL_MS, { timeoutMs, signal }));
  return obstacles.join('; ') || undefined;
}
