import { saveNoteIn } from '../../../api/earlier-texts.ts';
import { JOBS_TAG, MAX_JOB_TARGETS, RUN_ID, type TargetRecord } from '../../../api/jobs.ts';
import { ownBuffer } from '../../../base/bytes.ts';
import { CodedError } from '../../../base/errors.ts';
import type { Millis } from '../../../base/machine.ts';
import { keepNewest } from '../../../base/newest.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import { type Findings, inspectRun } from '../core/coordinator/inspection.ts';
import { MAX_OPEN_REQUESTS } from '../core/coordinator/request-queue.ts';
import { uncoordinatedRun } from '../core/coordinator/resume.ts';
import { isInputOf, type SavedRun } from '../core/coordinator/saved-run.ts';
import { isSupersededBy, type JobMessage, type JobReply } from '../core/messages.ts';
import type { CoordinatorHost } from './host.ts';
import type { OwnRuns } from './own-runs.ts';
import { firstAnswer, type Peers } from './peers.ts';

/**
 * The number of targets in one reply to `job-status`. The number keeps a reply within the size limit of the direct
 * channel.
 */
const STATUS_PAGE_TARGETS = 1_000;
/** The maximum number of cached statuses. Each status belongs to a run that another member coordinates. */
const MAX_CACHED_RUNS = 4;
/**
 * How long a client that follows a run still receives the cached status while the coordinator does not answer. The
 * coordinator may only be restarting.
 */
const RESTART_GRACE_MS = 10_000;
/** The maximum number of members that are asked for a run's input at the same time. */
const MAX_INPUT_REQUESTS = 4;

type KnownRun = Pick<SavedRun, 'run' | 'term'>;

export interface Located {
  readonly saved: SavedRun;
  /**
   * False if no member coordinates the run any more. In that case, `saved` was assembled from the answers of the
   * targets.
   */
  readonly isFromCoordinator: boolean;
  /** The answers of the targets and witnesses, if the lookup had to ask them. */
  readonly findings?: Findings;
}

/** Finds the current state of any run, whichever member coordinates the run. */
export class Locator {
  readonly #self: string;
  readonly #clock: Clock;
  readonly #peers: Peers;
  readonly #own: OwnRuns;
  readonly #cache = new Map<string, { readonly saved: SavedRun; readonly at: Millis }>();

  constructor({ self, clock }: Pick<CoordinatorHost, 'self' | 'clock'>, peers: Peers, own: OwnRuns) {
    this.#self = self;
    this.#clock = clock;
    this.#peers = peers;
    this.#own = own;
  }

  /**
   * Returns the current state of a run. Throws `ERR_JOB_UNKNOWN` if no reachable member knows the run. With `isQuick`,
   * the method finds only the runs that this member knows, and does not ask the targets whether an ended run has been
   * resumed. With `isFollowing`, a run stays `running` for a while after its coordinator has stopped answering.
   */
  async locate(id: string, isQuick: boolean, isFollowing = false): Promise<Located> {
    const live = this.#own.live(id)?.coordinator;
    if (live !== undefined && (live.isRunning || (isQuick && live.successor === undefined)))
      return { saved: live.view(), isFromCoordinator: true };
    const known = RUN_ID.test(id)
      ? ((await this.#known(id)) ?? (isQuick ? undefined : await this.#search(id)))
      : undefined;
    if (known === undefined) {
      const who = isQuick ? 'This member does not know' : 'No reachable member knows';
      throw new CodedError(
        'ERR_JOB_UNKNOWN',
        `${who} the run '${id}'; 'reeve job list' shows the runs of a member`,
      );
    }
    const reported =
      (await this.#fromCoordinator(id, known)) ?? (isFollowing ? this.#recentlyRunning(id) : undefined);
    const isCurrent = reported?.state === 'running' || reported?.state === 'succeeded';
    if (reported !== undefined && (isCurrent || (isQuick && reported.state !== 'interrupted')))
      return { saved: reported, isFromCoordinator: true };
    const findings = await this.inspect(reported ?? known);
    const isResumed = isSupersededBy((reported ?? known).term, findings.term);
    const saved = isResumed ? await this.#fromCoordinator(id, findings) : reported;
    if (saved !== undefined && saved.state !== 'interrupted')
      return { saved, isFromCoordinator: true, findings };
    // The targets of an interrupted run finish without the coordinator, so their own records are more recent.
    const assembled = uncoordinatedRun(findings);
    const reason = assembled.state === 'interrupted' ? saved?.reason : undefined;
    return { saved: { ...assembled, ...(reason && { reason }) }, isFromCoordinator: false, findings };
  }

  /**
   * Remembers that another member has resumed a run that this member coordinated, and fetches the run's state from the
   * new coordinator.
   */
  async follow(resumed: KnownRun): Promise<void> {
    await this.#fromCoordinator(resumed.run.plan.request.id, resumed);
  }

  inspect(known: KnownRun): Promise<Findings> {
    const cluster = this.#peers.clusterFor(known.run.plan.request.job);
    return new Promise((resolve) =>
      inspectRun(this.#clock.now(), cluster, known, (_now, found) => resolve(found)),
    );
  }

  /**
   * Returns the input of a run from this member, from a member that has stored the run, or from the run's coordinator.
   */
  async input({ run, term, states }: Findings): Promise<Buffer | undefined> {
    const { id } = run.plan.request;
    const verified = (base64: string | undefined): Buffer | undefined => {
      const input = ownBuffer(base64 ?? '', 'base64');
      return isInputOf(run, input) ? input : undefined;
    };
    const holders = [...states].filter(([, state]) => state.term !== undefined).map(([name]) => name);
    const read = async (member: string): Promise<Buffer | undefined> =>
      verified((await this.#peers.tryAsk(member, 'job-read', { id, want: ['input'] }))?.input);
    return (
      this.#own.input({ run }) ??
      (await firstAnswer(holders, MAX_INPUT_REQUESTS, read)) ??
      verified((await this.#peers.tryAsk(term.coordinator, 'job-input', { id }))?.input)
    );
  }

  /** Answers another member's request for the status of a run that this member has coordinated. */
  async answerStatus({ id, offset, known }: JobMessage<'job-status'>): Promise<JobReply<'job-status'>> {
    const found = this.#own.find(id);
    const saved = found && offset === 0 ? await this.#own.withSaveNote(found) : found;
    if (saved === undefined) return { isUnchanged: false };
    if (known === stampOf(saved)) return { isUnchanged: true };
    const targets = saved.targets.slice(offset, offset + STATUS_PAGE_TARGETS);
    return { isUnchanged: false, page: { ...saved, targets } };
  }

  #recentlyRunning(id: string): SavedRun | undefined {
    const { saved, at = 0 } = this.#cache.get(id) ?? {};
    return saved?.state === 'running' && this.#clock.now() < at + RESTART_GRACE_MS ? saved : undefined;
  }

  /** Of all the copies of a run that this member has seen, returns the copy with the latest term. */
  async #known(id: string): Promise<KnownRun | undefined> {
    const own = this.#own.find(id);
    const successor = this.#own.live(id)?.coordinator.successor;
    const copies = [
      own,
      own && successor && { ...own, term: successor },
      this.#cache.get(id)?.saved,
      await this.#read(this.#self, id),
    ];
    return copies.reduce((a, b) =>
      a === undefined || (b !== undefined && isSupersededBy(a.term, b.term)) ? b : a,
    );
  }

  /**
   * Searches the cluster for a run. The members that declare jobs are asked first. All members are asked next, because a
   * run that has reached no target is known only to its coordinator.
   */
  async #search(id: string): Promise<KnownRun | undefined> {
    const members = [...this.#peers.members.values()].filter(
      ({ name, status, agent }) => name !== this.#self && status === 'alive' && agent !== undefined,
    );
    const names = members.map(({ name }) => name);
    const withJobs = members.filter(({ tags }) => tags.has(JOBS_TAG)).map(({ name }) => name);
    return (
      (await firstAnswer(withJobs, MAX_OPEN_REQUESTS, (member) => this.#read(member, id))) ??
      (await firstAnswer(names, MAX_OPEN_REQUESTS, (member) => this.#fetch(member, id)))
    );
  }

  async #read(member: string, id: string): Promise<KnownRun | undefined> {
    const { run, state } = (await this.#peers.tryAsk(member, 'job-read', { id, want: ['run'] })) ?? {};
    return run?.plan.request.id === id && state?.term !== undefined ? { run, term: state.term } : undefined;
  }

  /** Returns the run as the coordinator of `term` reports it, unless that report is from an earlier term. */
  async #fromCoordinator(id: string, { term }: KnownRun): Promise<SavedRun | undefined> {
    const own = this.#own.find(id);
    const isOwn = own !== undefined && !isSupersededBy(own.term, term);
    if (!isOwn && !this.#peers.isAlive(term.coordinator)) return undefined;
    const saved = isOwn ? own : await this.#fetch(term.coordinator, id);
    if (saved === undefined || isSupersededBy(saved.term, term)) return undefined;
    if (!isOwn) {
      keepNewest(this.#cache, id, { saved, at: this.#clock.now() }, MAX_CACHED_RUNS);
      this.#own.adopt(saved);
    }
    return saved;
  }

  async #fetch(member: string, id: string): Promise<SavedRun | undefined> {
    const cached = this.#cache.get(id)?.saved;
    const known = cached === undefined ? '' : stampOf(cached);
    const { page: first, isUnchanged } =
      (await this.#peers.tryAsk(member, 'job-status', { id, offset: 0, known })) ?? {};
    if (first?.run.plan.request.id !== id) return isUnchanged === true ? cached : undefined;
    const total = Math.min(first.run.plan.request.targets.length, MAX_JOB_TARGETS);
    const targets: TargetRecord[] = [...first.targets];
    for (let offset = STATUS_PAGE_TARGETS; offset < total; offset += STATUS_PAGE_TARGETS) {
      const reply = await this.#peers.tryAsk(member, 'job-status', { id, offset, known: '' });
      targets.push(...(reply?.page?.targets ?? []));
    }
    const saveNote = first.saveNote ?? saveNoteIn(first.notes);
    return targets.length === total ? { ...first, targets, ...(saveNote && { saveNote }) } : undefined;
  }
}

/**
 * Identifies one state of a run. The version alone is not enough, because a version number may repeat after a restart
 * or a resume, and the note about an unsaved run is added and removed without a new version.
 */
const stampOf = ({ term, version, notes }: SavedRun): string =>
  [term.epoch, term.fence ?? 0, version, term.coordinator, ...(notes.length > 0 ? [notes.length] : [])].join(
    ' ',
  );
