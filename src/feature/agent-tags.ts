import { CodedError, messageOf } from '../base/errors.ts';
import { writeTagsFile } from '../config/tags-file.ts';
import { MAX_TAGS_BYTES } from '../serf/config.ts';
import { encodeTags } from '../serf/members/tags.ts';
import { startTimer, type Timer } from '../system/timers.ts';

type Tags = ReadonlyMap<string, string>;

/** The feature that keeps a tag, as it ends the sentence "Tag 'x' is kept …". */
type TagOwner = `by ${string}`;

/** What changes within this time is gossiped together. */
const BATCH_MS = 200;

export interface AgentTagsOptions {
  /** Those that people set: by the configuration, the tags file or `reeve tags`. */
  readonly tags: Tags;
  readonly protocolVersion: number;
  /** Where those are kept; empty for nowhere. */
  readonly file: string;
  readonly warn: (text: string) => void;
}

/** The tags of this node as they change at run time: those that people set, and those that parts of the agent keep. */
export class AgentTags {
  readonly #options: AgentTagsOptions;
  #given: Tags;
  readonly #kept = new Map<TagOwner, Tags>();
  #publish: ((tags: Tags) => Promise<void>) | undefined;
  #timer: Timer | undefined;

  constructor(options: AgentTagsOptions) {
    this.#options = options;
    this.#given = options.tags;
  }

  /** Everything that the node announces. What a part keeps wins. */
  get current(): Tags {
    return merged(this.#given, this.#kept);
  }

  /** The node runs and has announced `current`: later changes are gossiped by `publish`. */
  publishTo(publish: (tags: Tags) => Promise<void>): void {
    this.#publish = publish;
  }

  /** Minus `remove`, plus `set`: a key in both is set (agent.md 3.3). Throws a CodedError with Serf's text. */
  async update(set: Tags, remove: readonly string[]): Promise<void> {
    for (const name of [...set.keys(), ...remove]) {
      const owner = this.#ownerOf(name);
      if (owner !== undefined) throw new CodedError('ERR_TAG_KEPT', `Tag '${name}' is kept ${owner}`);
    }
    await this.replace(new Map([...this.#without(remove), ...set]));
  }

  /**
   * What people set after a changed configuration: keys that it dropped go, keys that it set or changed are set, and every tag
   * set at run time stays. Undefined when the configured tags are the same. Throws a CodedError when they are too big.
   */
  reconfigured(before: Tags, after: Tags): Tags | undefined {
    // Rejects a set that cannot possibly fit before it is copied and compared.
    if (after.size > MAX_TAGS_BYTES) this.#encode(after);
    const removed = [...before.keys()].filter((key) => !after.has(key));
    const changed = [...after].filter(([key, value]) => before.get(key) !== value);
    if (removed.length === 0 && changed.length === 0) return undefined;
    const tags = new Map([...this.#without(removed), ...changed]);
    this.#encode(merged(tags, this.#kept));
    return tags;
  }

  /** Replaces the tags that people set. Throws a CodedError with Serf's text. */
  async replace(tags: Tags): Promise<void> {
    // First, so that a set that is too big is not found in the file at the next start.
    this.#encode(merged(tags, this.#kept));
    if (this.#options.file !== '') writeTagsFile(this.#options.file, tags);
    this.#given = tags;
    await this.flush();
  }

  /**
   * Replaces what a part of the agent says. It is gossiped in a moment, with all else that changes until then, or by `flush`.
   *
   * @throws CodedError `ERR_TAGS_SIZE` when there is no room for it; nothing has changed then
   */
  keep(owner: TagOwner, tags: Tags): void {
    const before: Tags = this.#kept.get(owner) ?? new Map();
    if (before.size === tags.size && [...tags].every(([name, value]) => before.get(name) === value)) return;
    const kept = new Map(this.#kept).set(owner, tags);
    try {
      this.#encode(merged(this.#given, kept));
    } catch (error) {
      const words = [...tags].map(([name, value]) => `${name}=${value}`).join(' ');
      const text = `No room for ${words}: ${messageOf(error)}; shorten other tags, or delete some with 'reeve tags -delete'`;
      throw new CodedError('ERR_TAGS_SIZE', text, { cause: error });
    }
    for (const name of tags.keys()) {
      if (!this.#given.has(name) || before.has(name)) continue;
      this.#options.warn(`Tag '${name}' is also set by hand; what counts is kept ${owner}`);
    }
    this.#kept.set(owner, tags);
    if (this.#publish !== undefined)
      this.#timer ??= startTimer(() => void this.#publishTags(), BATCH_MS).unref();
  }

  /** Gossips all changes now; resolves when others have been told. */
  async flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await this.#publish?.(this.current);
  }

  /** Gossips nothing more. */
  close(): void {
    clearTimeout(this.#timer);
    this.#publish = undefined;
  }

  async #publishTags(): Promise<void> {
    await this.flush().catch((error: unknown) => {
      this.#options.warn(`Others may hear late of changed tags: ${messageOf(error)}`);
    });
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

function merged(given: Tags, kept: ReadonlyMap<TagOwner, Tags>): Tags {
  return new Map([...given, ...[...kept.values()].flatMap((tags) => [...tags])]);
}
