// Keeps the tags that were set without `-save` through a crash of the agent, because the application that has set them is
// still running. A stop or a boot ends them.

import { isDeepStrictEqual } from 'node:util';
import * as s from '../../api/schema.ts';
import { reconfiguredTags } from '../../feature-api/agent-tags.ts';
import { fitsTagLimit } from '../../serf/members/tags.ts';
import type { Store, Stores } from '../../system/platform/stores.ts';
import type { AgentConfig } from '../config/config.ts';

type Tags = ReadonlyMap<string, string>;

export const TEMPORARY_TAGS_FILE = 'temporary-tags.json';

const TAGS = s.list(s.object({ name: s.text, value: s.text }));
const SAVED = s.object({ boot: s.text, current: TAGS, configured: TAGS });

export interface TemporaryTagsParts {
  readonly stores: Stores;
  /** Changes when the host boots, or the container starts. */
  readonly boot: string;
  readonly config: () => Pick<AgentConfig, 'tags' | 'allTags' | 'values'>;
  readonly warn: (text: string) => void;
}

/** The file exists only while the user's tags differ from the configured ones. */
export class TemporaryTags {
  readonly #parts: TemporaryTagsParts;
  readonly #store: Store<s.Infer<typeof SAVED>>;
  #tags: Tags;
  #hasFile: boolean;
  #hasEnded = false;

  /** @param startTags the configured tags, or those that `reeve restart` has passed on */
  constructor(parts: TemporaryTagsParts, startTags: Tags) {
    const { stores, boot, config } = parts;
    this.#parts = parts;
    this.#store = stores.open({
      file: TEMPORARY_TAGS_FILE,
      restartKey: 'temporary-tags',
      what: 'tags',
      subject: 'the temporary tags',
      consequence: 'their latest changes would be lost in a crash',
      ifUnreadable: "The agent starts with the configured tags. Set the others again with 'reeve tags -set'.",
      parse: (json) => s.parse(SAVED, json),
      current: () =>
        this.#needsFile
          ? { boot, current: listOf(this.#tags), configured: listOf(config().tags) }
          : undefined,
    });
    this.#hasFile = this.#store.initial !== undefined;
    this.#tags = (stores.isRestarted ? undefined : this.#restored()) ?? startTags;
    this.#save();
  }

  get tags(): Tags {
    return this.#tags;
  }

  /** Waits briefly for the disk. A failed write is no error, because the tags are in effect. */
  async set(tags: Tags): Promise<undefined> {
    this.#tags = tags;
    this.#save();
    await this.#store.whyUnsaved();
  }

  /** Deletes the file, because the agent was asked to stop. */
  end(): void {
    this.#hasEnded = true;
    this.#save();
  }

  get #needsFile(): boolean {
    return !this.#hasEnded && !isDeepStrictEqual(this.#tags, this.#parts.config().tags);
  }

  #save(): void {
    if (this.#hasFile || this.#needsFile) void this.#store.save();
    this.#hasFile = this.#needsFile;
  }

  /** An edit of the configured tags wins, as it does at a reload. */
  #restored(): Tags | undefined {
    const { boot, config, warn } = this.#parts;
    const saved = this.#store.initial;
    if (saved?.boot !== boot) return undefined;
    const { tags, allTags, values } = config();
    const current = mapOf(saved.current);
    const restored = reconfiguredTags(current, mapOf(saved.configured), tags) ?? current;
    const ofFeatures = [...allTags].filter(([name]) => !tags.has(name));
    if (fitsTagLimit(new Map([...restored, ...ofFeatures]), values.protocol)) return restored;
    warn(
      "The temporary tags from before the crash do not fit beside the configured ones, so they are dropped. Shorten the tags, and set them again with 'reeve tags -set'",
    );
    return undefined;
  }
}

function listOf(tags: Tags): s.Infer<typeof TAGS> {
  return [...tags].map(([name, value]) => ({ name, value }));
}

function mapOf(list: s.Infer<typeof TAGS>): Tags {
  return new Map(list.map(({ name, value }) => [name, value]));
}
