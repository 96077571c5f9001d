import { realpathSync, type Stats } from 'node:fs';
import { keepNewest } from '../../../base/newest.ts';
import { seen } from '../../../system/programs/open-files.ts';
import type { RendererSpec } from '../spec.ts';
import { fileOf, identityOf } from './target.ts';

/** Siblings are renderers of one agent that each manage a block in the same file. */

/**
 * The maximum number of files that `OwnWrites` remembers. A limit is needed because each atomic replacement creates a
 * new inode.
 */
const MAX_REMEMBERED_FILES = 1_024;

/**
 * Returns `spec` with the blocks of its siblings added. The siblings are the renderers in `all` that write the same
 * file, possibly through a different symlink.
 */
export function withSiblings(spec: RendererSpec, all: readonly RendererSpec[]): RendererSpec {
  if (spec.block === undefined) return spec;
  const file = realPath(spec.target);
  const siblings = all.flatMap(({ name, target, block }) =>
    block !== undefined && name !== spec.name && realPath(target) === file ? [block] : [],
  );
  return { ...spec, block: { ...spec.block, siblings } };
}

/**
 * Remembers the file versions that this agent wrote, so that those versions are not mistaken for another
 * program's writes.
 */
export class OwnWrites {
  readonly #identities = new Map<string, string>();

  add(stats: Stats): void {
    keepNewest(this.#identities, fileOf(stats), identityOf(stats), MAX_REMEMBERED_FILES);
  }

  has(stats: Stats): boolean {
    return this.#identities.get(fileOf(stats)) === identityOf(stats);
  }
}

function realPath(path: string): string {
  return seen(() => realpathSync(path), path);
}
