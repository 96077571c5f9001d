import type { CheckLook, CheckRecord, CheckResult } from '../events/checks.ts';
import type { Verdict } from '../events/service.ts';
import type { Clock } from '../policy/loop.ts';
import type { CheckSpec } from './spec.ts';
import { after, needed, type Standing, tagsOf, UNKNOWN } from './standing.ts';

/**
 * Checks that start a process are queued beyond this number. HTTP and TCP checks cost one socket each and are never queued,
 * so that unresponsive services do not delay the checks of other services.
 */
const MAX_RUNNING_PROGRAMS = 32;
/** Starting a process blocks the event loop. A gap between two starts lets the agent answer its peers during a burst. */
const START_GAP_MS = 2;
/** The first look is soon, for others wait for it, and not at the same moment on all hosts. */
const FIRST_LOOK_MS = 1_000;
/** What cannot be ended, such as a program that waits for a dead disk, is started ever more rarely: up to so many intervals. */
const MOST_STUCK_DOUBLINGS = 8;

/** One look, and whether something of it is still there that nobody can end. */
export interface Probed extends CheckResult {
  readonly isStuck?: boolean;
}

/** What checks need of the agent. */
export interface ChecksParts {
  /** Carries out one look. Ends within the timeout and a moment, or soon after the abort; never rejects. */
  readonly probe: (spec: CheckSpec, until: AbortSignal) => Promise<Probed>;
  readonly clock: Clock;
  readonly date: () => Date;
  /** From 0 to 1. */
  readonly random: () => number;
  /** The tags are other ones. */
  readonly onTags: (tags: ReadonlyMap<string, string>) => void;
  /** A verdict has changed. */
  readonly onVerdict: (name: string, verdict: Verdict, text: string) => void;
  /** A look came to something else than the one before. */
  readonly onLook: (spec: CheckSpec, look: CheckLook) => void;
}

interface Entry {
  readonly spec: CheckSpec;
  standing: Standing;
  /** What others are told until the first result. */
  presumed: Verdict | undefined;
  since: string | null;
  last: CheckLook | null;
  stuck: number;
  isFirst: boolean;
  cancel: () => void;
  readonly ended: AbortController;
}

/** Looks after the services of this node. Each check has one look at a time, and nothing waits for any of them. */
export class Checks {
  readonly #parts: ChecksParts;
  #entries: readonly Entry[] = [];
  #running = 0;
  #cancelGap: (() => void) | undefined;
  readonly #waiting: Entry[] = [];
  readonly #looks = new Set<Promise<void>>();

  /** @param presumed what the node says of each check before its first result */
  constructor(
    parts: ChecksParts,
    specs: readonly CheckSpec[],
    presumed: (name: string) => Verdict | undefined,
  ) {
    this.#parts = parts;
    this.#entries = specs.map((spec) => entryOf(spec, presumed(spec.name)));
    parts.onTags(this.#tags());
  }

  /** Begins to look. */
  start(): void {
    for (const entry of this.#entries) this.#plan(entry, this.#parts.random() * FIRST_LOOK_MS);
  }

  /**
   * Swaps the set. A check that stays as it is keeps its standing. One that was changed says before its first result what it
   * said last: a service that fails must not be in use again for that moment. A new one says nothing until then.
   */
  replace(specs: readonly CheckSpec[]): void {
    const said = new Map(
      this.#entries.map(({ spec, standing, presumed }) => [spec.name, standing.verdict ?? presumed]),
    );
    const known = new Map(this.#entries.map((entry) => [entry.spec.fingerprint, entry]));
    const fresh: Entry[] = [];
    this.#entries = specs.map((spec) => {
      const same = known.get(spec.fingerprint);
      known.delete(spec.fingerprint);
      if (same !== undefined) return same;
      const made = entryOf(spec, said.get(spec.name));
      fresh.push(made);
      return made;
    });
    for (const gone of known.values()) end(gone);
    for (const entry of fresh) this.#plan(entry, this.#parts.random() * FIRST_LOOK_MS);
    this.#parts.onTags(this.#tags());
  }

  /** In the order of the configuration. */
  list(): readonly CheckRecord[] {
    const now = this.#parts.clock.now();
    return this.#entries.map(({ spec, standing, since, last }) => ({
      name: spec.name,
      kind: spec.kind,
      target: spec.target,
      tag: spec.tag.word === undefined ? spec.tag.name : `${spec.tag.name}=${spec.tag.word}`,
      verdict: standing.verdict ?? null,
      since,
      last,
      against: standing.against,
      needed: needed(standing, standing.towards ?? 'passing', now, spec),
    }));
  }

  /** Ends what runs, and begins nothing more. What the node says of itself stays. */
  async stop(): Promise<void> {
    for (const entry of this.#entries) end(entry);
    this.#waiting.length = 0;
    this.#cancelGap?.();
    await Promise.all(this.#looks);
  }

  #plan(entry: Entry, ms: number): void {
    const { clock } = this.#parts;
    entry.cancel();
    entry.cancel = clock.wakeAt(clock.now() + ms, () => this.#begin(entry));
  }

  #begin(entry: Entry): void {
    if (entry.ended.signal.aborted) return;
    if (entry.spec.kind === 'http' || entry.spec.kind === 'tcp') {
      this.#track(this.#look(entry));
      return;
    }
    this.#waiting.push(entry);
    this.#startProgram();
  }

  /** Starts the next queued check, unless the limit is reached or one has just been started. */
  #startProgram(): void {
    if (this.#running >= MAX_RUNNING_PROGRAMS || this.#cancelGap !== undefined) return;
    let entry = this.#waiting.shift();
    while (entry?.ended.signal.aborted === true) entry = this.#waiting.shift();
    if (entry === undefined) return;
    this.#running += 1;
    this.#track(
      this.#look(entry).then(() => {
        this.#running -= 1;
        this.#startProgram();
      }),
    );
    const { clock } = this.#parts;
    this.#cancelGap = clock.wakeAt(clock.now() + START_GAP_MS, () => {
      this.#cancelGap = undefined;
      this.#startProgram();
    });
  }

  #track(look: Promise<void>): void {
    this.#looks.add(look);
    void look.then(() => this.#looks.delete(look));
  }

  async #look(entry: Entry): Promise<void> {
    const { clock, date, probe, random } = this.#parts;
    const { spec, ended } = entry;
    const at = date().toISOString();
    const beganAt = clock.now();
    const { isStuck = false, ...result } = await probe(spec, ended.signal);
    if (ended.signal.aborted) return;
    const now = clock.now();
    this.#take(entry, { ...result, at, duration_ms: Math.round(now - beganAt) }, now);
    entry.stuck = isStuck ? Math.min(entry.stuck + 1, MOST_STUCK_DOUBLINGS) : 0;
    // The second look comes at any time within the interval, so that hosts that were started together part.
    const share = entry.isFirst ? random() : 1;
    entry.isFirst = false;
    this.#plan(entry, Math.max(0, beganAt + share * spec.intervalMs * 2 ** entry.stuck - now));
  }

  #take(entry: Entry, look: CheckLook, now: number): void {
    const { spec, last, standing: before } = entry;
    entry.last = look;
    entry.standing = after(before, look.verdict, now, spec);
    if (last?.verdict !== look.verdict) this.#parts.onLook(spec, look);
    const { verdict } = entry.standing;
    if (verdict === undefined || verdict === before.verdict) return;
    entry.since = look.at;
    this.#parts.onVerdict(spec.name, verdict, look.text);
    this.#parts.onTags(this.#tags());
  }

  #tags(): ReadonlyMap<string, string> {
    return tagsOf(
      this.#entries.map(({ spec, standing, presumed }) => ({
        tag: spec.tag,
        verdict: standing.verdict ?? presumed,
      })),
    );
  }
}

function entryOf(spec: CheckSpec, presumed: Verdict | undefined): Entry {
  return {
    spec,
    standing: UNKNOWN,
    presumed,
    since: null,
    last: null,
    stuck: 0,
    isFirst: true,
    cancel: () => {},
    ended: new AbortController(),
  };
}

function end({ cancel, ended }: Entry): void {
  cancel();
  ended.abort();
}
