import { isResult, type RunState, TARGET_STATES, type TargetState } from '../../api/jobs.ts';
import { keepNewest } from '../../base/newest.ts';
import type { Fact } from './journal.ts';

/** The maximum length of a name or a reason in a job entry. These strings come from other members. */
const MAX_TEXT_LENGTH = 400;

/** A new state of a run, or of one of the run's targets. */
export interface JobChange {
  /** The ID of the run. */
  readonly id: string;
  readonly job: string;
  /** The name of the target. Absent if the change is about the whole run. */
  readonly node?: string | undefined;
  readonly state: TargetState | RunState | 'started' | 'resumed' | 'superseded';
  /** The user who started the run. */
  readonly by?: string | undefined;
  readonly signer?: string | undefined;
  /** Must not contain the job's arguments or output, because other users can read the history. */
  readonly reason?: string | undefined;
}

const PHRASES: Readonly<Partial<Record<JobChange['state'], string>>> = {
  'timed-out': 'timed out',
  'not-started': 'not started',
  unknown: 'has an unknown result',
};

const shorten = (text: string): string =>
  text.length > MAX_TEXT_LENGTH ? `${text.slice(0, MAX_TEXT_LENGTH)}…` : text;

/** Converts a change to a history entry. The entry's `text` is complete, because a client may print only that field. */
export function jobFact({ id, job, node, state, by, signer, reason }: JobChange): Fact {
  const hasEnded = state === 'cancelled' || TARGET_STATES.some((known) => known === state && isResult(known));
  const people = [
    ...(by ? [`requested by ${quotedName(shorten(by))}`] : []),
    ...(signer ? [`signed by ${shorten(signer)}`] : []),
  ];
  const text = [
    `run ${shorten(id)} ${PHRASES[state] ?? state}`,
    node === undefined ? '' : ` on ${node}`,
    people.length === 0 ? '' : ` (${people.join(', ')})`,
    reason ? `: ${shorten(reason)}` : '',
  ].join('');
  return {
    type: 'job',
    name: shorten(job),
    run: shorten(id),
    state,
    ...(node !== undefined && { node }),
    ...(by ? { by: shorten(by) } : {}),
    ...(signer ? { signer: shorten(signer) } : {}),
    ...(hasEnded && { ok: state === 'succeeded' }),
    text,
  };
}

/** The maximum number of counters. Beyond this limit, the least recently changed counter is dropped. */
const MAX_COUNTERS = 1_000;

/**
 * The number of times that a job ended with one particular result. `scope` says whether the count covers whole runs or
 * only this host.
 */
export interface JobCount {
  readonly scope: 'run' | 'host';
  readonly job: string;
  readonly result: string;
  readonly count: number;
}

/** Counts the results of jobs since the agent started. */
export class JobCounters {
  readonly #self: string;
  readonly #counts = new Map<string, JobCount>();

  constructor(self: string) {
    this.#self = self;
  }

  add({ name: job = '', node, state: result = '', ok }: Fact): void {
    // Refusals are not counted, because a refused request can have any job name.
    if (ok === undefined || result === 'refused' || (node !== undefined && node !== this.#self)) return;
    const scope = node === undefined ? 'run' : 'host';
    const key = `${scope} ${result} ${job}`;
    const count = (this.#counts.get(key)?.count ?? 0) + 1;
    keepNewest(this.#counts, key, { scope, job, result, count }, MAX_COUNTERS);
  }

  list(): readonly JobCount[] {
    return [...this.#counts.values()];
  }
}

/**
 * The requester's name is not authenticated. Quotes prevent a name such as `bob, signed by alice` from making the
 * request look signed.
 */
function quotedName(name: string): string {
  return /^[\p{L}\p{N}_@.+-]+$/u.test(name) ? name : JSON.stringify(name);
}
