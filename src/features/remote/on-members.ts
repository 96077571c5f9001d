// Runs one operation on the selected members. A request is never repeated, because it may have been handled.

import { type RemoteOperation, type ReplyOf, type RequestOf, remoteOperation } from '../../api/operations.ts';
import type { MemberAnswer } from '../../api/remote.ts';
import * as s from '../../api/schema.ts';
import { isUnsupported } from '../../base/direct.ts';
import { CodedError } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import { jsonIn, jsonText } from '../../base/text.ts';
import { membersWithAbsent } from '../../events/absence.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { forEachMember } from '../../system/platform/ask.ts';
import { selectMembers } from './selection.ts';
import { TOPICS } from './topics.ts';

const MAX_READ_MS: Millis = 5_000;
/** A rerun lasts as long as its handler. With `MAX_PAGE_MS`, this stays below the client's timeout of five minutes. */
const MAX_CHANGE_MS: Millis = 285_000;
/** A call asks no further member after this time, so that the work ends soon after the client has been interrupted. */
const MAX_PAGE_MS: Millis = 5_000;
/** A call asks no further member once its answers have this size. */
const MAX_PAGE_BYTES = 4 * 1024 * 1024;
/** The answers to open requests may still fill the reply up to this size. The RPC server allows 16 MiB. */
const MAX_REPLY_BYTES = 14 * 1024 * 1024;

/** Every agent serves this topic, and no application does. */
const AGENT_TOPICS = { health: { request: s.object({}), reply: s.unknown } };

type Host = Pick<FeatureHost, 'clock' | 'topics'> & {
  readonly cluster: Pick<FeatureHost['cluster'], 'members' | 'expectedBack'>;
  readonly onChanged: (member: string) => void;
};
type Outcome = Omit<MemberAnswer, 'node' | 'role'>;

interface Question {
  readonly message: { readonly operation: string; readonly request: unknown };
  readonly operation: RemoteOperation;
  /** The time that a request may take if it starts now. */
  readonly timeoutMs: () => Millis;
}

export async function onMembers(host: Host, call: RequestOf<'on-members'>): Promise<ReplyOf<'on-members'>> {
  const { clock, cluster } = host;
  const question = questionOf(host, call);
  const members = selectMembers(call, membersWithAbsent(cluster));
  const listed = new Set(cluster.members().map(({ name }) => name));
  const endsAt = clock.now() + Math.min(call.waitMs ?? MAX_PAGE_MS, MAX_PAGE_MS);
  const answers: MemberAnswer[] = [];
  const remaining: string[] = [];
  let bytes = 0;
  await forEachMember(members, async (member) => {
    const isFull = bytes > MAX_PAGE_BYTES || (answers.length > 0 && clock.now() >= endsAt);
    if (isFull) return void remaining.push(member.name);
    const outcome = obstacleOf(member, listed.has(member.name)) ?? (await ask(host, member.name, question));
    if (question.operation.remote.changes) host.onChanged(member.name);
    // The copy has no lone surrogates, one of which the CLI would print as the start of a colour code.
    const text = jsonText(outcome);
    const size = Buffer.byteLength(text);
    const fits = bytes + size <= MAX_REPLY_BYTES;
    if (fits) bytes += size;
    const role = member.tags.get('role');
    const kept: Outcome = fits ? JSON.parse(text) : { state: 'error', code: 'ERR_DIRECT_LIMIT' };
    answers.push({ node: member.name, ...(role && { role }), ...kept });
  });
  return { answers, remaining };
}

function questionOf(
  { clock }: Host,
  { operation: name, request, waitMs }: RequestOf<'on-members'>,
): Question {
  const operation = remoteOperation(name);
  if (operation === undefined)
    throw new CodedError('ERR_REMOTE_REQUEST', `The operation '${name}' cannot run on other members`);
  const maxMs = operation.remote.changes ? MAX_CHANGE_MS : MAX_READ_MS;
  const deadline = clock.now() + (waitMs ?? Number.POSITIVE_INFINITY);
  return {
    message: { operation: name, request: jsonIn(request) ?? {} },
    operation,
    timeoutMs: () => Math.min(maxMs, deadline - clock.now()),
  };
}

/** @param isListed false for a member that has been absent since this agent's start, whose software is unknown */
function obstacleOf({ status, agent }: MemberInfo, isListed: boolean): Outcome | undefined {
  if (isListed && agent === undefined) return { state: 'serf' };
  if (status === 'alive') return undefined;
  return { state: status === 'failed' ? 'failed' : 'stopped' };
}

async function ask(host: Host, member: string, question: Question): Promise<Outcome> {
  const { message, operation, timeoutMs } = question;
  try {
    const answer = await host.topics
      .requests(TOPICS)
      .ask(member, 'operation', message, { timeoutMs: timeoutMs() });
    const { code, text, admin = false } = answer;
    if (code !== undefined) return { state: 'error', code, ...(text !== undefined && { text }) };
    const reply = s.parse(operation.reply, answer.reply);
    if (reply === undefined) return { state: 'error', code: 'ERR_DIRECT_MESSAGE' };
    return { state: 'answered', reply, admin };
  } catch (error) {
    const code = error instanceof CodedError ? error.code : '';
    if (code === 'ERR_DIRECT_UNSUPPORTED') return { state: 'serf' };
    if (code === 'ERR_DIRECT_TOPIC') return { state: await oldOrLibrary(host, member, timeoutMs()) };
    if (code === 'ERR_DIRECT_UNREACHABLE') return { state: 'unreachable' };
    const isInvalid = code === 'ERR_DIRECT_MESSAGE' || code === 'ERR_DIRECT_ABORTED';
    return isInvalid ? { state: 'error', code } : { state: 'silent' };
  }
}

/** An application announces the same version as an agent, so only its topics tell them apart. */
function oldOrLibrary({ topics }: Host, member: string, leftMs: Millis): Promise<'old' | 'library'> {
  return topics
    .requests(AGENT_TOPICS)
    .ask(member, 'health', {}, { timeoutMs: Math.min(leftMs, MAX_READ_MS) })
    .then(
      () => 'old',
      (error: unknown) => (isUnsupported(error) ? 'library' : 'old'),
    );
}
