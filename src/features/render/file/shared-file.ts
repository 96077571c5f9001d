import { ownBuffer } from '../../../base/bytes.ts';
import { CodedError } from '../../../base/errors.ts';
import type { Millis } from '../../../base/machine.ts';
import type { Steps } from '../../../system/time-slices.ts';
import type { RendererSpec } from '../spec.ts';
import { type BlockSpec, joinBlock, requireMarkers, splitAtBlock } from './block.ts';
import { type ComposeInput, composeInSteps } from './compose.ts';

type BlockInput = Omit<ComposeInput, 'present'> & { readonly spec: RendererSpec };

/** What a renderer's siblings need to restore its block. */
export interface SharedBlock {
  /** The input of the latest render, which may have failed. */
  input: BlockInput;
  /** The block's content after the last successful render. */
  verified?: string | undefined;
  /** True if a sibling with different commands has written the block, so its own commands must still run. */
  needsReload?: boolean;
}

/** A version of the file, and the blocks that were restored in it. */
export interface Restoration {
  readonly bytes: Buffer | undefined;
  readonly blocks: readonly SharedBlock[];
}

/** The state that the renderers of one file share. */
export class SharedFile {
  /** The end time of the most recent render that ran a `reload` command. */
  reloadedAt: Millis = Number.NEGATIVE_INFINITY;
  /** The number of renders that wait for their turn. */
  waiting = 0;
  #lastTurn: Promise<unknown> = Promise.resolve();
  /** The keys belong to the configuration, so a reload discards the entries. */
  readonly #blocks = new WeakMap<BlockSpec, SharedBlock>();

  /** Waits for the renders that asked earlier. Resolves with the function that ends the caller's turn. */
  turn(): Promise<() => void> {
    this.waiting += 1;
    return new Promise((begin) => {
      this.#lastTurn = this.#lastTurn.then(() => {
        this.waiting -= 1;
        return new Promise<void>((end) => begin(end));
      });
    });
  }

  /** Records the input of a render that is starting. */
  publish(block: BlockSpec, input: BlockInput): SharedBlock {
    const shared = Object.assign(this.#blocks.getOrInsert(block, { input }), { input });
    return shared;
  }

  siblingsOf({ block }: RendererSpec): readonly SharedBlock[] {
    return (block?.siblings ?? []).flatMap((sibling) => this.#blocks.get(sibling) ?? []);
  }
}

/**
 * Lists the distinct versions of the file that a render can build on, best first: with the siblings' verified content,
 * also with the content that they have not been able to write yet, and as the file is.
 */
export function* restorations(
  present: Buffer | undefined,
  siblings: readonly SharedBlock[],
): Steps<readonly Restoration[]> {
  const unchanged: Restoration = { bytes: present, blocks: [] };
  let verified = unchanged;
  for (const sibling of siblings)
    if (sibling.verified !== undefined) verified = yield* restore(verified, sibling);
  let complete = verified;
  for (const sibling of siblings)
    if (sibling.verified === undefined) complete = yield* restore(complete, sibling);
  return [...new Set([verified, complete, unchanged])];
}

function* restore(file: Restoration, sibling: SharedBlock): Steps<Restoration> {
  const { input, verified } = sibling;
  const { target, block } = input.spec;
  if (block === undefined) return file;
  try {
    const split = splitAtBlock(target, file.bytes?.toString('latin1') ?? '', block);
    requireMarkers(target, split.inside, block);
    // The content of an adopted block depends on the lines that the new file has in and around it.
    const isOutdated = input.spec.vars.has('adopted') && split.inside?.replaceAll('\r', '') !== verified;
    const bytes =
      verified === undefined || isOutdated
        ? (yield* composeInSteps({ ...input, present: file.bytes })).bytes
        : ownBuffer(joinBlock(split, verified, block), 'latin1');
    return file.bytes?.equals(bytes) === true ? file : { bytes, blocks: [...file.blocks, sibling] };
  } catch (error) {
    // The sibling's own render reports the error.
    if (error instanceof CodedError) return file;
    throw error;
  }
}

/** Records that the renderer `writer` is about to write the restored blocks. */
export function noteRestored({ blocks }: Restoration, writer: RendererSpec): void {
  const commandsOf = ({ name, commands }: RendererSpec): string =>
    JSON.stringify([commands.reload, commands.verify]).replaceAll('{name}', name);
  for (const block of blocks) block.needsReload ||= commandsOf(block.input.spec) !== commandsOf(writer);
}
