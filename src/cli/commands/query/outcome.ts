import { RE2JS } from 're2js';
import { bytesOfText, textOfBytes } from '../../../base/bytes.ts';
import { messageOf } from '../../../base/errors.ts';
import type { QueryEnd, QueryParams } from '../../../base/requests.ts';
import { byName } from '../../../base/text.ts';
import { isAbsent } from '../../../events/absence.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { Subscription } from '../../../events/subscription.ts';
import type { ClientQuery } from '../../../servers/rpc/client/bodies.ts';
import type { ClientQueryRecord } from '../../../servers/rpc/wire/records.ts';
import { startTimer } from '../../../system/timers.ts';
import { type AgentClient, explained, failure } from '../../command.ts';
import { untilAborted } from '../../until-aborted.ts';

export interface QueryOutcome extends Omit<QueryEnd, 'silent'> {
  readonly acks: readonly string[];
  /** The latest response of each member, in the order that the members first responded. */
  readonly answers: ReadonlyMap<string, Uint8Array>;
  /**
   * The sorted targets that did not respond. If the query asks only for acknowledgements, these are the targets that
   * did not acknowledge.
   */
  readonly missing: readonly string[];
  /** Members whose response reports failure (see `reportsFailure`). */
  readonly failed: readonly string[];
  /** True if the query has no targets: no live member matches the filters, and no node was requested by name. */
  readonly nobodyAsked: boolean;
}

export class QueryTally {
  readonly #acks: string[] = [];
  readonly #answers = new Map<string, Uint8Array>();
  readonly #silent = new Set<string>();
  #responses = 0;
  #followUp: Omit<QueryEnd, 'silent'> = {};

  add(record: ClientQueryRecord): void {
    if (record.type === 'ack') this.#acks.push(record.from);
    else if (record.type === 'silent') {
      for (const name of record.names) this.#silent.add(name);
      this.#followUp = record;
    } else {
      this.#responses += 1;
      this.#answers.set(record.from, record.payload);
    }
  }

  get acks(): number {
    return this.#acks.length;
  }

  /** Number of responses, including duplicates. */
  get responses(): number {
    return this.#responses;
  }

  /** @param asked the members that the query targets, according to the member list */
  outcome(asked: ReadonlySet<string>, acksSuffice: boolean): QueryOutcome {
    const responded = new Set(acksSuffice ? this.#acks : this.#answers.keys());
    const missing = [...new Set([...asked, ...this.#silent])].filter((name) => !responded.has(name));
    const { reasons, results, awaitsJoin = false } = this.#followUp;
    return {
      ...(reasons && { reasons, awaitsJoin }),
      ...(results && { results }),
      acks: this.#acks,
      answers: this.#answers,
      missing: missing.sort(),
      failed: [...this.#answers].filter(([, payload]) => reportsFailure(payload)).map(([name]) => name),
      nobodyAsked: asked.size === 0 && this.#silent.size === 0,
    };
  }
}

/** Maximum size of a response that is parsed as JSON to detect a reported failure. */
const MAX_REPORT_BYTES = 64 * 1024;

const FAILURE_WORDS = /^\s*(?:error|fail|failed|failure|critical)(?::|\s+-\s|\s*$)/i;

/**
 * True if a response reports failure. A text response reports failure if its first line starts with ERROR, FAIL,
 * FAILED, FAILURE or CRITICAL (case-insensitive), followed by a colon, ` - ` or nothing. A JSON object reports failure
 * if it has `"ok": false` or an `error` other than null, false, 0, "" and []. `{}` counts, because that is how
 * JavaScript serializes an Error. The exit code cannot be used, because a handler that exits non-zero sends no response.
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
    return ok === false || (Array.isArray(error) ? error.length > 0 : Boolean(error));
  } catch {
    return false;
  }
}

/**
 * Returns a query's targets. The targets are the live members that match the query's filters, or the nodes that the
 * query names. A named node that is not alive is still a target, and therefore counts as missing. Tag expressions are
 * unanchored here, because the receiving members also treat the expressions as unanchored.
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

/** Returns the absent members that match a query's filters and are not ephemeral, sorted by name. */
export function absentMatches(
  members: readonly MemberInfo[],
  { filterNodes, filterTags }: Pick<QueryParams, 'filterNodes' | 'filterTags'>,
): readonly MemberInfo[] {
  const passes = tagTest(filterTags);
  const nodes = new Set(filterNodes);
  return members
    .filter((member) => isAbsent(member) && !isEphemeral(member) && passes(member))
    .filter(({ name }) => nodes.size === 0 || nodes.has(name))
    .sort(byName);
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

/** If a query is still open this long after its deadline, the agent is considered stuck. */
const GRACE_MS = 10_000;

/** An upper bound for the default query timeout. Only the agent knows the actual default. */
const MAX_DEFAULT_MS = 120_000;

const PREFIX = 'Error sending query';

/**
 * Starts a query and yields its records until the query ends or is `interrupted`. Fails if the agent is stuck and never
 * ends the query.
 */
export async function startQuery(
  client: AgentClient,
  request: ClientQuery,
  interrupted: AbortSignal,
): Promise<AsyncIterable<ClientQueryRecord>> {
  const records = await explained(PREFIX, client.query(request));
  return bounded(records, request.timeoutMs ?? 0, interrupted);
}

/**
 * Sends a reeve query to one member and returns the response as text. Returns undefined if the member sends no
 * response.
 * @param name the query name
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
    throw failure(
      `${PREFIX}: the agent did not end the query within ${maxWaitMs / 1000} s; check the agent log`,
    );
  }
}
