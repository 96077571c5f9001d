import {
  DUTY_QUERY,
  type DutyAnswer,
  type DutyList,
  type DutyRecord,
  EXCLUSION_TEXTS,
} from '../../../api/duties.ts';
import { jsonIn, nameWord } from '../../../base/text.ts';
import { sleep } from '../../../system/timers.ts';
import { type AgentClient, explained, failure } from '../../command.ts';
import { printable } from '../../style.ts';
import { askMember } from '../query/outcome.ts';
import { askDuties, askStatus, POLL_INTERVAL_MS, unknownDuty } from './ask.ts';

/**
 * The timeout for moving a duty. The timeout is long because the previous owner's program may be slow to
 * stop.
 */
const MAX_MOVE_MS = 60_000;
/** How long to wait for gossip after a move, so that the printed list shows the new owner. */
const MAX_GOSSIP_MS = 1_000;
/** A move counts as failed once the new owner's script has failed this many times in a row. */
const MAX_FAILURES = 3;

interface Move {
  readonly name: string;
  /** The member to move the duty to; undefined for the agent's own node. */
  readonly member: string | undefined;
}

/**
 * Moves a duty to a member. Resolves to the duty's record once that member owns the duty and the duty's script has
 * succeeded there.
 */
export async function move(
  client: AgentClient,
  { node, duties }: DutyList,
  { name, member = node }: Move,
  signal: AbortSignal,
): Promise<DutyList> {
  const prefix = `Error moving '${name}' to ${printable(member)}`;
  const failed = (reason: string): Error => failure(`${prefix}: ${printable(reason)}`);
  const before = duties.find((record) => record.name === name);
  if (before === undefined) throw failed(unknownDuty(name, duties));
  const exclusion = exclusionOf(before, member);
  if (exclusion !== undefined) throw failed(exclusion);
  if (member === node) await explained(prefix, client.call('duty-take', { name }));
  else {
    const answer = await askMember(client, member, { name: DUTY_QUERY, text: name }, signal);
    if (answer === undefined) throw failed(`the member did not respond; see 'reeve why ${nameWord(member)}'`);
    const { error } = (jsonIn(answer) ?? {}) as { readonly error?: unknown };
    if (error !== '') throw failed(String(error ?? 'its response is invalid'));
  }
  const logs = `Run 'reeve handlers log duty.${name}' on`;
  let others: readonly string[] = [];
  let status: DutyAnswer['status'];
  let acquiredAt: number | undefined;
  for (const until = performance.now() + MAX_MOVE_MS; performance.now() < until && !signal.aborted; ) {
    const duty: DutyRecord = (await askDuties(client)).duties.find((record) => record.name === name) ?? {
      name,
      owners: [],
      offered: [],
    };
    others = duty.owners.map((owner) => owner.node).filter((owner) => owner !== member);
    const isAnnounced =
      others.length < duty.owners.length && others.length < Math.max(1, before.owners.length);
    const answer: DutyAnswer =
      member === node
        ? { result: 'answered', ...(duty.here && { status: duty.here }) }
        : await askStatus(client, duty, member);
    ({ status } = answer);
    // An older release cannot confirm the move, so trust the member's tag.
    const isAcquired =
      answer.result === 'unsupported' ? isAnnounced : (status?.acquired ?? status?.phase === 'owning');
    acquiredAt = isAcquired ? (acquiredAt ?? performance.now()) : undefined;
    if (acquiredAt !== undefined && (isAnnounced || performance.now() - acquiredAt >= MAX_GOSSIP_MS))
      return { node, duties: [duty] };
    const problem =
      (status?.failures ?? 0) >= MAX_FAILURES ? 'its script is failing' : exclusionOf(duty, member);
    if (!isAcquired && problem !== undefined) throw failed(`${problem}. ${logs} ${member}`);
    await sleep(POLL_INTERVAL_MS, { signal });
  }
  const progress = status === undefined ? '' : `; ${member}: ${status.phase}, ${status.why}`;
  throw failed(
    `the move has not completed (other owners: ${others.join(', ') || 'none'}${progress}). ${logs} ${others.join(', ') || member}`,
  );
}

/** Returns why the member cannot own the duty, or undefined if the member is eligible. */
function exclusionOf({ offered, ineligible = [] }: DutyRecord, member: string): string | undefined {
  const reason = ineligible.find(({ node }) => node === member)?.reason;
  if (reason !== undefined) return `that member is not eligible: ${EXCLUSION_TEXTS[reason]}`;
  if (offered.some(({ node }) => node === member)) return undefined;
  const candidates = offered.map(({ node }) => node).join(', ') || 'none';
  return `that member is not a candidate for this duty; candidates: ${candidates}`;
}
