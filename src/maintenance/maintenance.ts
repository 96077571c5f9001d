import { type MaintRecord, type MaintRequest, sanitizeReason } from '../api/maintenance.ts';
import { MAINT_TAG } from '../api/service.ts';
import { messageOf } from '../base/errors.ts';
import { StateFile } from '../system/state-file.ts';
import { startTimer, type Timer } from '../system/timers.ts';

/** The clock may be set, so the end is looked for again and again. */
const POLL_INTERVAL_MS = 30_000;
/** Tags are small, and all members keep those of all others. */
const TAG_BYTES = 64;
/** The name in it leaves room for the reason. */
const BY_BYTES = 16;

/** What maintenance needs of the agent. */
export interface MaintenanceParts {
  readonly node: string;
  /** Where it is kept over a restart; empty for nowhere. */
  readonly path: string;
  readonly now: () => Date;
  /** The tags of this node. */
  readonly tags: {
    readonly current: ReadonlyMap<string, string>;
    /** Throws when there is no room. */
    keep(tags: ReadonlyMap<string, string>): void;
    /** Resolves when others have been told. */
    flush(): Promise<void>;
  };
  /** For log and history: a phrase that follows "maintenance". */
  readonly notify: (text: string, by?: string) => void;
  readonly warn: (text: string) => void;
}

/** As it is on the disk. */
interface Kept {
  readonly reason: string;
  readonly by: string;
  readonly since: string;
  readonly until?: string | undefined;
}

/** The maintenance of this node: begun and ended by people, kept over restarts, told to all by a tag. */
export class Maintenance {
  readonly #parts: MaintenanceParts;
  #kept: Kept | undefined;
  #lastError = '';
  #timer: Timer | undefined;

  /** Goes on with the maintenance that an earlier run was in. The node need not run yet. */
  constructor(parts: MaintenanceParts) {
    this.#parts = parts;
    this.#kept = this.#read();
    if (this.#kept === undefined) return;
    if (this.#isOver()) {
      this.#forget();
      parts.notify('expired while the agent was not running');
      return;
    }
    try {
      this.#announce(this.#kept);
    } catch (error) {
      parts.warn(
        `This node is in maintenance, but cannot announce that to other members: ${messageOf(error)}`,
      );
    }
    this.#watch();
  }

  get record(): MaintRecord {
    const { node, path, tags } = this.#parts;
    if (this.#kept === undefined) {
      const isLeft = (tags.current.get(MAINT_TAG) ?? '') !== '';
      const left = `the tag '${MAINT_TAG}' is set manually, so other members see this node as in maintenance: run 'reeve tags -delete ${MAINT_TAG}', or remove the tag from the configuration`;
      return { node, on: false, notes: isLeft ? [left] : [] };
    }
    const notes = [
      ...(path === '' ? ["maintenance will not survive an agent restart: there is no 'state_dir'"] : []),
      ...(this.#lastError === ''
        ? []
        : [`maintenance will not survive an agent restart: ${this.#lastError}`]),
    ];
    const { reason, by, since, until } = this.#kept;
    return { node, on: true, reason, by, since, ...(until !== undefined && { until }), notes };
  }

  /**
   * Begins or ends it; resolves when others have been told. Begun again, it has the new reason and end.
   *
   * @throws CodedError `ERR_TAGS_SIZE` when there is no room for the tag; nothing has changed then
   */
  async set(request: MaintRequest): Promise<MaintRecord> {
    const by = sanitizeReason(request.by) || 'somebody';
    if (request.on) this.#begin(sanitizeReason(request.reason), by, request.forMs);
    else if (this.#kept !== undefined) {
      this.#forget();
      this.#parts.notify(`ends, by ${by}`, by);
    }
    try {
      await this.#parts.tags.flush();
    } catch (error) {
      const note = `other members may learn of the change late: ${messageOf(error)}`;
      return { ...this.record, notes: [...this.record.notes, note] };
    }
    return this.record;
  }

  /** Leaves it as it is, for the next run. */
  close(): void {
    clearTimeout(this.#timer);
  }

  #begin(reason: string, by: string, forMs: number): void {
    const now = this.#parts.now();
    const until = forMs > 0 ? new Date(now.getTime() + forMs).toISOString() : undefined;
    const kept: Kept = { reason, by, since: this.#kept?.since ?? now.toISOString(), until };
    this.#announce(kept);
    this.#kept = kept;
    // Before anybody hears of it, so that no crash undoes what others have seen.
    this.#save();
    const why = reason === '' ? '' : `: ${reason}`;
    this.#parts.notify(`begins, by ${by}${why}${endOf(kept)}`, by);
    this.#watch();
  }

  #announce(kept: Kept): void {
    const { tags } = this.#parts;
    const who = ` (${cut(kept.by, BY_BYTES)}${endOf(kept)})`;
    const text = cut(kept.reason || 'on', TAG_BYTES - Buffer.byteLength(who)) + who;
    try {
      tags.keep(new Map([[MAINT_TAG, text]]));
    } catch {
      tags.keep(new Map([[MAINT_TAG, 'on']]));
    }
  }

  #isOver(): boolean {
    const until = this.#kept?.until;
    return until !== undefined && this.#parts.now().getTime() >= Date.parse(until);
  }

  #watch(): void {
    clearTimeout(this.#timer);
    const until = this.#kept?.until;
    if (until === undefined) return;
    const leftMs = Date.parse(until) - this.#parts.now().getTime();
    this.#timer = startTimer(
      () => {
        if (!this.#isOver()) this.#watch();
        else {
          this.#forget();
          this.#parts.notify('ends: its duration has expired');
        }
      },
      Math.max(0, Math.min(leftMs, POLL_INTERVAL_MS)),
    ).unref();
  }

  #forget(): void {
    clearTimeout(this.#timer);
    this.#kept = undefined;
    this.#parts.tags.keep(new Map());
    this.#save();
  }

  #save(): void {
    const { path, warn } = this.#parts;
    if (path === '') return;
    try {
      const file = new StateFile(path, warn);
      const kept = this.#kept;
      this.#lastError = '';
      if (kept === undefined) file.remove();
      else if (file.write(() => [kept]) === undefined) this.#lastError = `a newer release wrote '${path}'`;
    } catch (error) {
      this.#lastError = messageOf(error);
      warn(`Cannot save the maintenance state, so it will not survive a restart: ${this.#lastError}`);
    }
  }

  #read(): Kept | undefined {
    const { path, warn } = this.#parts;
    if (path === '') return undefined;
    try {
      const found = new StateFile(path, warn).read();
      if (found === undefined) return undefined;
      const [kept] = found.values;
      if (isKept(kept)) return kept;
      throw new Error('the file is not a valid maintenance record');
    } catch (error) {
      warn(`${path}: ${messageOf(error)}; this node starts without maintenance`);
      return undefined;
    }
  }
}

function isKept(value: unknown): value is Kept {
  const { reason, by, since, until } = (value ?? {}) as Readonly<Record<string, unknown>>;
  const isTime = (text: unknown): boolean => typeof text === 'string' && !Number.isNaN(Date.parse(text));
  return (
    typeof reason === 'string' &&
    typeof by === 'string' &&
    isTime(since) &&
    (until === undefined || isTime(until))
  );
}

/** When it ends by itself, as a part of a sentence. */
function endOf({ until }: Kept): string {
  return until === undefined ? '' : `, until ${until.slice(0, 16).replace('T', ' ')} UTC`;
}

/** As much as has room, in whole characters. */
function cut(text: string, max: number): string {
  if (Buffer.byteLength(text) <= max) return text;
  let out = '';
  for (const character of text) {
    if (Buffer.byteLength(`${out}${character}…`) > max) break;
    out += character;
  }
  return `${out}…`;
}
