import { decodeBase64, encodeBase64 } from '../../base/base64.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { CodedError } from '../../base/errors.ts';
import type { Millis, OperationId } from '../../base/machine.ts';
import type { QueueUsage } from '../../base/queue-usage.ts';
import { type KeyReport, type KeyRequest, plainQuery } from '../../base/requests.ts';
import { isAbsentEphemeral } from '../../events/ephemeral.ts';
import { isLive } from '../../swim/members/table.ts';
import type { SerfContext } from '../context.ts';
import type { SerfMemberView } from '../members/table.ts';
import { keyRequestCodec } from '../messages.ts';
import type { OutgoingQueries, RunningQuery } from '../queries/ask.ts';
import { InternalQuery, LISTABLE_KEYS } from '../queries/params.ts';
import { lockedOutBy, lockOutText } from './guard.ts';
import { KeyTally, unsentReport } from './report.ts';

/**
 * The maximum number of queued key operations. Each operation takes as long as a query, so a longer queue would take
 * minutes to process.
 */
export const WAITING_KEY_OPERATIONS = 64;

type Action = KeyRequest['action'];

interface Job {
  readonly operation: OperationId;
  readonly action: Action;
  readonly key: Uint8Array;
  readonly force: boolean;
  readonly detailed: boolean;
  readonly relayFactor: number;
}

const QUERIES = {
  install: InternalQuery.installKey,
  use: InternalQuery.useKey,
  remove: InternalQuery.removeKey,
  list: InternalQuery.listKeys,
} as const satisfies Record<Action, string>;

type KeyContext = Pick<SerfContext, 'config' | 'effects' | 'swim' | 'log'>;

/**
 * Sends queries that change the keyrings of all members, and reports the responses (serf.md 12). Several key listings
 * may run at the same time, but a change never runs together with another operation. Before a removal, the keys are
 * listed to check that no member would be locked out.
 */
export class KeyManager {
  readonly #context: KeyContext;
  readonly #queries: Pick<OutgoingQueries, 'ask' | 'over'>;
  readonly #members: Pick<SerfMemberView, 'values'>;
  readonly #running = new Set<Job>();
  readonly #waiting: Job[] = [];

  constructor(
    context: KeyContext,
    queries: Pick<OutgoingQueries, 'ask' | 'over'>,
    members: Pick<SerfMemberView, 'values'>,
  ) {
    this.#context = context;
    this.#queries = queries;
    this.#members = members;
  }

  /**
   * Starts a key operation. The outcome has type `keys` even if the operation fails. Throws `ERR_KEYS_BUSY` if the
   * queue is full.
   */
  start(now: Millis, operation: OperationId, request: KeyRequest): void {
    const { action, force = false, detailed = false, relayFactor = 0 } = request;
    let key: Uint8Array = NO_BYTES;
    try {
      if (action !== 'list') key = decodeBase64(request.key ?? '');
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#context.effects.settle(operation, { type: 'keys', report: unsentReport(error.message) });
      return;
    }
    if (this.#waiting.length >= WAITING_KEY_OPERATIONS) {
      throw new CodedError('ERR_KEYS_BUSY', `${WAITING_KEY_OPERATIONS} key operations are already waiting`);
    }
    this.#waiting.push({ operation, action, key, force, detailed, relayFactor });
    this.#startDue(now);
  }

  get load(): QueueUsage {
    return { what: 'waiting key operations', size: this.#waiting.length, limit: WAITING_KEY_OPERATIONS };
  }

  /** Aborts all operations when the node stops. */
  abort(): void {
    const jobs = [...this.#running, ...this.#waiting];
    this.#running.clear();
    this.#waiting.length = 0;
    for (const { operation } of jobs) this.#context.effects.settle(operation, { type: 'aborted' });
  }

  #startDue(now: Millis): void {
    for (let job = this.#waiting[0]; job !== undefined && this.#mayRun(job); job = this.#waiting[0]) {
      this.#waiting.shift();
      this.#running.add(job);
      this.#run(now, job);
    }
  }

  #mayRun(job: Job): boolean {
    return job.action === 'list' ? [...this.#running].every(isListing) : this.#running.size === 0;
  }

  #run(now: Millis, job: Job): void {
    const primary = this.#context.config.swim.keyring?.primary;
    if (job.action !== 'remove' || job.force || primary === undefined) {
      this.#ask(now, job, job.action, (at, report, listings) =>
        this.#finish(at, job, job.detailed ? { ...report, listings } : report),
      );
      return;
    }
    this.#removeGuarded(now, job, encodeBase64(primary));
  }

  /** Removes a key unless that would lock out a member. The check is skipped if this node has no primary key. */
  #removeGuarded(now: Millis, job: Job, primary: string): void {
    const held = this.#context.config.swim.keyring?.size ?? 0;
    if (held > LISTABLE_KEYS) {
      const text =
        `key not removed: the keyring holds ${held} keys. The safety check must list the keys, and listing more than ` +
        `${LISTABLE_KEYS} may crash Serf 0.9.4 agents. Use -force to skip the check`;
      this.#finish(now, job, unsentReport(text));
      return;
    }
    this.#ask(now, job, 'list', (at, listing, answers) => {
      const removed = encodeBase64(job.key);
      const members = [...this.#members.values()].filter((member) => !isAbsentEphemeral(member));
      const problems = lockedOutBy({ removed, primary, members, listings: answers });
      if (problems.size === 0) {
        this.#ask(at, job, 'remove', (end, report) => this.#finish(end, job, report));
        return;
      }
      const { numNodes, numResp } = listing;
      const refusal = { ...unsentReport(lockOutText(problems)), numNodes, numResp };
      this.#finish(at, job, { ...refusal, numErr: problems.size, messages: problems });
    });
  }

  /** Sends a query to all members. The query ends when all members have responded or when its deadline passes. */
  #ask(
    now: Millis,
    job: Job,
    action: Action,
    done: (now: Millis, report: KeyReport, answers: KeyTally['answers']) => void,
  ): void {
    const { members } = this.#context.swim;
    const tally = new KeyTally(this.#context, (name) => {
      const member = members.get(name);
      return member !== undefined && isLive(member);
    });
    const key = action === 'list' ? NO_BYTES : job.key;
    const params = {
      ...plainQuery(
        QUERIES[action],
        keyRequestCodec.encode(job.detailed ? { key, detailed: true } : { key }),
      ),
      relayFactor: job.relayFactor,
    };
    let query: RunningQuery | undefined;
    let numNodes = 0;
    try {
      query = this.#queries.ask(now, params, (at, answer) => {
        if (answer !== undefined) {
          tally.accept(answer.from, answer.payload);
          if (query !== undefined && tally.numResp === numNodes) this.#queries.over(at, query.ltime);
        } else if (this.#running.has(job)) {
          done(at, tally.report(numNodes), tally.answers);
        }
      });
      numNodes = members.liveCount;
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#finish(now, job, unsentReport(error.message));
    }
  }

  #finish(now: Millis, job: Job, report: KeyReport): void {
    this.#running.delete(job);
    this.#context.effects.settle(job.operation, { type: 'keys', report });
    this.#startDue(now);
  }
}

function isListing(job: Job): boolean {
  return job.action === 'list';
}
