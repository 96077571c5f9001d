import { SERVICES_TAG } from '../api/services.ts';
import { CodedError, messageOf } from '../base/errors.ts';
import type { Millis } from '../base/machine.ts';
import { EPHEMERAL_TAG } from '../events/ephemeral.ts';
import { MAX_TAGS_BYTES } from '../serf/config.ts';
import { encodeTags, FIRST_PROTOCOL_WITH_TAGS, fitsTagLimit } from '../serf/members/tags.ts';
import { codeOf } from '../system/errors.ts';
import type { Cancel, Clock } from '../system/platform/clock.ts';

type Tags = ReadonlyMap<string, string>;

/** The feature that manages a tag, worded to complete the sentence "Tag 'x' is kept …". */
type TagOwner = `by ${string}`;

export const SERVICES_TAG_OWNER = "by this node's services: see 'reeve services'";
export const EPHEMERAL_TAG_OWNER = "by the configuration key 'ephemeral'";

/** The tags that a user cannot set even while no feature sets them. */
const RESERVED = new Map<string, TagOwner>([
  [SERVICES_TAG, SERVICES_TAG_OWNER],
  [EPHEMERAL_TAG, EPHEMERAL_TAG_OWNER],
]);

/** Tag changes made within this time are gossiped as one update. */
const BATCH_MS = 200;

/** How long a command waits for the tags file. Serf's reply has no field for a warning, so a late write is an error. */
const MAX_SAVE_MS: Millis = 5_000;

export interface AgentTagsOptions {
  /** The user's tags, from the configuration, the tags file or `reeve tags`. */
  readonly tags: Tags;
  readonly protocolVersion: number;
  /** Saves the user's tags in the tags file, and resolves to the reason if they are not on disk after `waitMs`. */
  readonly save?: ((tags: Tags, waitMs: Millis) => Promise<string | undefined>) | undefined;
  readonly clock: Pick<Clock, 'after'>;
  readonly warn: (text: string) => void;
}

/** This node's tags at run time. The set consists of the tags that the user sets and the tags that features manage. */
export class AgentTags {
  readonly #options: AgentTagsOptions;
  #given: Tags;
  readonly #kept = new Map<TagOwner, Tags>();
  /** Longer values for some of the tags in `#kept`. They are announced only while they fit. */
  readonly #preferred = new Map<TagOwner, Tags>();
  #publish: ((tags: Tags) => Promise<void>) | undefined;
  #cancelBatch: Cancel | undefined;

  constructor(options: AgentTagsOptions) {
    this.#options = options;
    this.#given = this.#withoutReserved(options.tags);
  }

  /** All tags that the node announces. Feature tags override user tags. */
  get current(): Tags {
    let tags = merged(this.#given, this.#kept);
    for (const preferred of this.#preferred.values()) {
      const longer = new Map([...tags, ...preferred]);
      if (fitsTagLimit(longer, this.#options.protocolVersion)) tags = longer;
    }
    return tags;
  }

  /** False if the node's protocol version gossips only the `role` tag. */
  get areGossiped(): boolean {
    return this.#options.protocolVersion >= FIRST_PROTOCOL_WITH_TAGS;
  }

  /** The user's tags, without those that features manage. */
  get given(): Tags {
    return this.#given;
  }

  /**
   * Sets the function that gossips later tag changes. Call this method after the node has started and has announced the
   * tags in `current`.
   */
  publishTo(publish: (tags: Tags) => Promise<void>): void {
    this.#publish = publish;
  }

  /** Deletes the tags in `remove`, then applies `set` (agent.md 3.3). Throws a CodedError with Serf's message. */
  async update(set: Tags, remove: readonly string[]): Promise<void> {
    for (const name of [...set.keys(), ...remove]) {
      const owner = RESERVED.get(name) ?? this.#ownerOf(name);
      if (owner !== undefined)
        throw new CodedError(
          'ERR_TAG_KEPT',
          `Tag '${name}' cannot be set manually, because it is managed ${owner}`,
        );
    }
    await this.replace(new Map([...this.#without(remove), ...set]));
  }

  /**
   * Returns the user's tags after a reload. Tags that were removed from the configuration are deleted. Tags that were
   * added to or changed in the configuration are set. Tags that were set at run time are kept. Returns undefined if the
   * configured tags are unchanged. Throws a CodedError if the tags are too large.
   */
  reconfigured(before: Tags, after: Tags): Tags | undefined {
    // Reject an obviously oversized set of tags early, to avoid copying and comparing it.
    if (after.size > MAX_TAGS_BYTES) this.#encode(after);
    const tags = reconfiguredTags(this.#given, before, after);
    if (tags !== undefined) this.#encode(merged(tags, this.#kept));
    return tags;
  }

  /** Throws a CodedError if a restart would make the tags too large. `before` and `after` include the features' tags. */
  checkRestart(before: Tags, after: Tags): void {
    const tags = reconfiguredTags(merged(this.#given, this.#kept), before, after);
    if (tags !== undefined) this.#encode(tags);
  }

  /**
   * Replaces the user's tags. Throws a CodedError with Serf's message. After `ERR_TAGS_FILE`, the tags are in effect.
   */
  async replace(given: Tags): Promise<void> {
    const tags = this.#withoutReserved(given);
    // Check the size first, so that oversized tags are never saved. The agent reads the saved tags at its next start.
    this.#encode(merged(tags, this.#kept));
    this.#given = tags;
    const [unsaved] = await Promise.all([this.#options.save?.(tags, MAX_SAVE_MS), this.flush()]);
    if (unsaved === undefined) return;
    const next =
      'the tags are in effect but would be lost if the agent stopped; the agent keeps trying to save them';
    throw new CodedError('ERR_TAGS_FILE', `${unsaved}; ${next}`);
  }

  /** Like `replace`, but returns a note if the tags are in effect and only their gossip or their file is late. */
  async reload(given: Tags): Promise<readonly string[]> {
    try {
      await this.replace(given);
      return [];
    } catch (error) {
      if (codeOf(error) === 'ERR_TAGS_FILE') return [messageOf(error)];
      if (codeOf(error) !== 'ERR_BROADCAST_TIMEOUT') throw error;
      return ['The new tags are in effect, but gossip is busy, so other members may receive them late'];
    }
  }

  /**
   * Replaces the tags of one feature. The new tags are gossiped together with other changes, either after a short delay
   * or when `flush` is called. An urgent change is gossiped as soon as the current task ends.
   * @param options.preferred the same tags with optional details, which never take room from any other tag
   * @throws CodedError `ERR_TAGS_SIZE` if the tags exceed the size limit, in which case nothing changes
   */
  keep(owner: TagOwner, tags: Tags, { isUrgent = false, preferred = tags } = {}): void {
    const before: Tags = this.#kept.get(owner) ?? new Map();
    if (areEqual(before, tags) && areEqual(this.#preferred.get(owner) ?? before, preferred)) return;
    this.checkKept(owner, tags);
    for (const name of tags.keys()) {
      if (!this.#given.has(name) || before.has(name)) continue;
      this.#options.warn(
        `Tag '${name}' is also set manually; the manual value is ignored because the tag is managed ${owner}`,
      );
    }
    this.#kept.set(owner, tags);
    if (areEqual(tags, preferred)) this.#preferred.delete(owner);
    else this.#preferred.set(owner, preferred);
    if (this.#publish === undefined) return;
    this.#cancelBatch ??= this.#options.clock.after(BATCH_MS, () => void this.#publishTags());
    // The timer is cleared by the first flush, so several urgent changes in one task cause only one update.
    if (!isUrgent) return;
    queueMicrotask(() => {
      if (this.#cancelBatch !== undefined) void this.#publishTags();
    });
  }

  /** True if the preferred value of this tag is not announced, because the other tags leave no room for it. */
  lacksRoomFor(name: string): boolean {
    const value = this.current.get(name);
    return [...this.#preferred.values()].some((tags) => tags.has(name) && tags.get(name) !== value);
  }

  /** A dry run of `keep`. Throws `ERR_TAGS_SIZE` if the tags would exceed the size limit, and changes nothing. */
  checkKept(owner: TagOwner, tags: Tags): void {
    const kept = new Map(this.#kept).set(owner, tags);
    try {
      this.#encode(merged(this.#given, kept));
    } catch (error) {
      const words = [...tags].map(([name, value]) => `${name}=${value}`).join(' ');
      const text = `Cannot set ${words}: ${messageOf(error)}; shorten other tags, or delete some with 'reeve tags -delete'`;
      throw new CodedError('ERR_TAGS_SIZE', text, { cause: error });
    }
  }

  /** Gossips all pending changes now, and resolves when they have been broadcast. */
  async flush(): Promise<void> {
    this.#cancelBatch?.();
    this.#cancelBatch = undefined;
    await this.#publish?.(this.current);
  }

  /** Stops gossiping changes. */
  close(): void {
    this.#cancelBatch?.();
    this.#publish = undefined;
  }

  async #publishTags(): Promise<void> {
    await this.flush().catch((error: unknown) => {
      this.#options.warn(`Other members may receive the changed tags late: ${messageOf(error)}`);
    });
  }

  /**
   * Removes reserved tags that were copied from another member. Otherwise this node would, for example, announce that
   * member's services as its own.
   */
  #withoutReserved(tags: Tags): Tags {
    for (const [name, owner] of RESERVED) {
      if (!tags.has(name)) continue;
      this.#options.warn(
        `Tag '${name}' is ignored, because it is managed ${owner}. Remove the tag from the configuration or the tags file.`,
      );
    }
    return new Map([...tags].filter(([name]) => !RESERVED.has(name)));
  }

  #ownerOf(name: string): TagOwner | undefined {
    return [...this.#kept].find(([, tags]) => tags.has(name))?.[0];
  }

  #encode(tags: Tags): void {
    encodeTags(tags, this.#options.protocolVersion);
  }

  #without(keys: readonly string[]): Tags {
    return new Map([...this.#given].filter(([key]) => !keys.includes(key)));
  }
}

/**
 * Applies the differences between two configurations to the user's tags. Returns undefined if the configured tags do
 * not differ.
 */
export function reconfiguredTags(given: Tags, before: Tags, after: Tags): Tags | undefined {
  const removed = [...before.keys()].filter((key) => !after.has(key));
  const changed = [...after].filter(([key, value]) => before.get(key) !== value);
  if (removed.length === 0 && changed.length === 0) return undefined;
  return new Map([...[...given].filter(([key]) => !removed.includes(key)), ...changed]);
}

function areEqual(a: Tags, b: Tags): boolean {
  return a.size === b.size && [...a].every(([name, value]) => b.get(name) === value);
}

function merged(given: Tags, kept: ReadonlyMap<TagOwner, Tags>): Tags {
  return new Map([...given, ...[...kept.values()].flatMap((tags) => [...tags])]);
}
