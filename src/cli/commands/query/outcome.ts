import { RE2JS } from 're2js';
import { bytesOfText, textOfBytes } from '../../../base/bytes.ts';
import { messageOf } from '../../../base/errors.ts';
import type { QueryParams } from '../../../base/requests.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { Subscription } from '../../../events/subscription.ts';
import type { ClientQuery } from '../../../rpc/client/bodies.ts';
import type { ClientQueryRecord } from '../../../rpc/wire/records.ts';
import { startTimer } from '../../../system/timers.ts';
import { type AgentClient, explained, failure } from '../../command.ts';
import { untilAborted } from '../../until-aborted.ts';

/** What came back for a query, compared with who was asked. */
export interface QueryOutcome {
  readonly acks: readonly string[];
  /** The last answer of each member, in the order of the first ones. */
  readonly answers: ReadonlyMap<string, Uint8Array>;
  /** Who was asked and did not answer, sorted. For a query that is only acknowledged: who did not acknowledge it. */
  readonly missing: readonly string[];
  /** Who answered that something went wrong (`reportsFailure`). */
  readonly failed: readonly string[];
  /** True when no live member fits the filters and none was named. */
  readonly nobodyAsked: boolean;
}

/** Collects the records of one query. */
export class QueryTally {
  readonly #acks: string[] = [];
  readonly #answers = new Map<string, Uint8Array>();
  readonly #silent = new Set<string>();
  #responses = 0;

  add(record: ClientQueryRecord): void {
    if (record.type === 'ack') this.#acks.push(record.from);
    else if (record.type === 'silent') for (const name of record.names) this.#silent.add(name);
    else {
      this.#responses += 1;
      this.#answers.set(record.from, record.payload);
    }
  }

  get acks(): number {
    return this.#acks.length;
  }

  /** Answers, repeated ones included. */
  get responses(): number {
    return this.#responses;
  }

  /** @param asked who was asked, as far as the list of members tells */
  outcome(asked: ReadonlySet<string>, acksSuffice: boolean): QueryOutcome {
    const responded = new Set(acksSuffice ? this.#acks : this.#answers.keys());
    const missing = [...new Set([...asked, ...this.#silent])].filter((name) => !responded.has(name));
    return {
      acks: this.#acks,
      answers: this.#answers,
      missing: missing.sort(),
      failed: [...this.#answers].filter(([, payload]) => reportsFailure(payload)).map(([name]) => name),
      nobodyAsked: asked.size === 0 && this.#silent.size === 0,
    };
  }
}

/** Longer answers are not status reports, and not worth parsing as JSON. */
const MAX_REPORT_BYTES = 64 * 1024;

const FAILURE_WORDS = /^\s*(?:error|fail|failed|failure|critical)(?::|\s+-\s|\s*$)/i;

/**
 * Whether an answer says that something went wrong where it comes from. A handler that exits with a code gives no answer
 * at all, so failure has to be in the text: the first line starts with ERROR, FAIL, FAILED, FAILURE or CRITICAL, in any
 * case and followed by a colon, by ` - ` or by nothing; or the whole is a JSON object with `"ok": false` or an `error`
 * that is not empty.
 */
export function reportsFailure(payload: Uint8Array): boolean {
  if (payload.length > MAX_REPORT_BYTES) return false;
  const text = textOfBytes(payload);
  if (FAILURE_WORDS.test(text.split('\n', 1)[0] ?? '')) return true;
  if (!text.trimStart().startsWith('{')) return false;
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== 'object' || value === null) return false;
    const { ok, error } = value as { readonly ok?: unknown; readonly error?: unknown };
    return ok === false || (error !== undefined && error !== null && error !== false && error !== '');
  } catch {
    return false;
  }
}

/**
 * Whom a query asks: every live member that passes its filters, or the nodes it names. A named node that is not alive
 * counts too, as missing. Tag expressions are searched without anchors, as members do.
 *
 * @throws CodedError `ERR_COMMAND` for an invalid expression
 */
export function queryTargets(
  members: readonly MemberInfo[],
  request: Pick<QueryParams, 'filterNodes' | 'filterTags'>,
): ReadonlySet<string> {
  const passes = tagTest(request.filterTags);
  const known = new Map(members.map((member) => [member.name, member]));
  if (request.filterNodes.length === 0) {
    const live = members.filter((member) => member.status === 'alive' && passes(member));
    return new Set(live.map(({ name }) => name));
  }
  return new Set(
    request.filterNodes.filter((name) => {
      const member = known.get(name);
      return member === undefined || passes(member);
    }),
  );
}

function tagTest(tags: ReadonlyMap<string, string>): (member: MemberInfo) => boolean {
  const tests = [...tags].map(([tag, expr]) => {
    try {
      return { tag, pattern: RE2JS.compile(expr) };
    } catch (error) {
      const what = `invalid regular expression in -tag ${tag}=${expr}`;
      throw failure(`${PREFIX}: ${what}: ${messageOf(error)}`);
    }
  });
  return (member) => tests.every(({ tag, pattern }) => pattern.matcher(member.tags.get(tag) ?? '').find());
}

/** An agent ends a query at its deadline. If it does not do so within this time it is stuck. */
const GRACE_MS = 10_000;

/** Only the agent knows its default deadline. It is never longer than this. */
const MAX_DEFAULT_MS = 120_000;

const PREFIX = 'Error sending query';

/** Starts a query; its records come until it is over or `interrupted`. Fails when a stuck agent never ends it. */
export async function startQuery(
  client: AgentClient,
  request: ClientQuery,
  interrupted: AbortSignal,
): Promise<AsyncIterable<ClientQueryRecord>> {
  const records = await explained(PREFIX, client.query(request));
  return bounded(records, request.timeoutMs ?? 0, interrupted);
}

/**
 * The text that one member answers to a query of ours; undefined when none comes.
 *
 * @param name the query's
 */
export async function askMember(
  client: AgentClient,
  member: string,
  { name, text }: { readonly name: string; readonly text: string },
  interrupted: AbortSignal,
): Promise<string | undefined> {
  const request = { name, payload: bytesOfText(text), filterNodes: [member], until: 'responses' } as const;
  for await (const answer of await startQuery(client, request, interrupted)) {
    if (answer.type === 'response') return textOfBytes(answer.payload);
  }
  return undefined;
}

async function* bounded(
  records: Subscription<ClientQueryRecord>,
  timeoutMs: number,
  interrupted: AbortSignal,
): AsyncGenerator<ClientQueryRecord> {
  const maxWaitMs = timeoutMs === 0 ? MAX_DEFAULT_MS : Math.max(timeoutMs, 0) + GRACE_MS;
  const late = new AbortController();
  const timer = startTimer(() => late.abort(), maxWaitMs);
  try {
    yield* untilAborted(records, AbortSignal.any([interrupted, late.signal]));
  } catch (error) {
    throw failure(`${PREFIX}: ${messageOf(error)}`, error);
  } finally {
    clearTimeout(timer);
  }
  if (late.signal.aborted && !interrupted.aborted) {
    throw failure(`${PREFIX}: the agent did not end the query within ${maxWaitMs / 1000} s; look at its log`);
  }
}
