import { createHash } from 'node:crypto';
import { keepNewest } from '../../base/newest.ts';

/** The limit on remembered indexes. A forgotten resource gets a new index, which only wakes its watchers early. */
const MAX_RESOURCES = 16_384;

interface Known {
  readonly index: number;
  readonly digest: string;
  /** The version of the state in which the digest was computed. */
  readonly version: number;
}

/** Gives each resource its own index, which increases whenever the resource's content changes. */
export class Indexes {
  readonly #known = new Map<string, Known>();
  #version = 0;

  /** Starts a new version of the state. Versions follow the wall clock, so that they do not repeat after a restart. */
  advance(wallMs: number): void {
    this.#version = Math.max(this.#version + 1, Math.floor(wallMs));
  }

  /** Calls `content` at most once for each version of the state. */
  of(resource: string, content: () => string | Uint8Array): number {
    const key = digestOf(resource);
    const known = this.#known.get(key);
    const version = this.#version;
    if (known?.version === version) return known.index;
    const digest = digestOf(content());
    const index = known?.digest === digest ? known.index : version;
    keepNewest(this.#known, key, { index, digest, version }, MAX_RESOURCES);
    return index;
  }
}

function digestOf(data: string | Uint8Array): string {
  return createHash('sha256').update(data).digest('base64');
}
