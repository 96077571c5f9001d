// Removes a recipe from a configuration directory.

import { existsSync, readFileSync, unlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { CodedError } from '../base/errors.ts';
import { NOTICE } from '../features/render/adopted/lines.ts';
import { splitAtBlock } from '../features/render/file/block.ts';
import { recover } from '../features/render/file/in-place.ts';
import { withLock } from '../features/render/file/lock.ts';
import { stage } from '../features/render/file/stage.ts';
import { checkMounts, swapIn } from '../features/render/file/swap.ts';
import {
  isChangedSince,
  readTarget,
  type Target,
  targetError,
  withTarget,
} from '../features/render/file/target.ts';
import type { ManagedBlock, RendererSpec } from '../features/render/spec.ts';
import { described, runStep } from '../features/render/step-command.ts';
import { placeholderMember } from '../features/render/template/listed-members.ts';
import { readState, removeIfThere } from '../system/files/files.ts';
import { locate } from '../system/files/safe-path.ts';
import { textOfFile } from '../system/files/utf8.ts';
import { commandEnvironment } from '../system/programs/command-environment.ts';
import type { Environment } from '../system/programs/run-program.ts';
import { findProgram } from './checker.ts';
import { writeError } from './install.ts';
import { editedFiles, type Installed, recordPath } from './record.ts';

export interface RemovalPlan {
  /** The files in the order in which they are removed. The configuration file is removed first. */
  readonly files: readonly string[];
  readonly edited: readonly string[];
  /** The files that a running agent needs to release the recipe's duty. */
  readonly kept: readonly string[];
}

/** Determines which files would be removed. Changes nothing. */
export function planRemoval(directory: string, installed: Installed, isAgentRunning = false): RemovalPlan {
  const kept = isAgentRunning ? dutyFiles(directory, installed) : [];
  const there = [...installed.files.keys()].filter((path) => existsSync(path) && !kept.includes(path));
  const isConfiguration = (path: string): boolean => path === join(directory, `${installed.name}.json`);
  const files = [...there.filter(isConfiguration), ...there.filter((path) => !isConfiguration(path))];
  return { files: [...files, recordPath(directory, installed.name)], edited: editedFiles(installed), kept };
}

function dutyFiles(directory: string, { name, files }: Installed): readonly string[] {
  try {
    const text = textOfFile(readFileSync(join(directory, `${name}.json`)));
    const duties = JSON.stringify((JSON.parse(text) as { duties?: unknown }).duties ?? {});
    return [...files.keys()].filter((path) => duties.includes(path) && existsSync(path));
  } catch {
    // A recipe whose configuration is missing or invalid must still be removable.
    return [];
  }
}

/**
 * Refuses to remove files that were edited.
 *
 * @throws CodedError `ERR_RECIPE_EDITED`
 */
export function refuseEditedRemoval({ edited }: RemovalPlan): void {
  const [first, ...more] = edited;
  if (first === undefined) return;
  const were = more.length === 0 ? 'was edited since it was' : 'were edited since they were';
  throw new CodedError(
    'ERR_RECIPE_EDITED',
    `nothing was removed: ${edited.join(', ')} ${were} written. Back up any changes that you want to keep, then use -force`,
  );
}

/**
 * Removes the files.
 *
 * @throws CodedError `ERR_RECIPE_WRITE`
 */
export function remove({ files }: RemovalPlan): void {
  for (const path of files) {
    try {
      unlinkSync(path);
    } catch (error) {
      throw writeError(path, error, []);
    }
  }
}

/** What remains in a target file after its renderer has been removed. */
export type TargetState = 'no-file' | 'no-block' | 'block' | 'damaged' | 'whole-file';

/**
 * The state of a target file. `damaged` means that the markers are invalid or that the file cannot be read.
 */
export function targetState(target: string, block: ManagedBlock | undefined): TargetState {
  if (target === '' || !existsSync(target)) return 'no-file';
  if (block === undefined) return 'whole-file';
  try {
    using place = locate(target);
    const split = splitAtBlock(target, readState(place)?.bytes.toString('latin1') ?? '', block);
    return split.inside === undefined ? 'no-block' : 'block';
  } catch {
    return 'damaged';
  }
}

/** Returns the addresses of the `bind` lines that `cleanBlock` would remove. */
export async function listenersIn({ target, block }: RendererSpec): Promise<readonly string[]> {
  if (block === undefined || block.missing !== undefined || targetState(target, block) !== 'block') return [];
  const known = await withTarget(target, undefined, readTarget);
  const { inside = '' } = splitAtBlock(target, known?.bytes.toString('latin1') ?? '', block);
  return [...inside.matchAll(/^[ \t]*bind[ \t]+(\S+)/gm)].map(([, address = '']) => address);
}

/**
 * Runs the renderer's check on the staged file, unless the program has been uninstalled.
 * @throws CodedError `ERR_RECIPE_TARGET`
 */
export async function refuseInvalid(spec: RendererSpec, target: Target, given: Environment): Promise<void> {
  const env = commandEnvironment(given);
  const [name] = spec.commands.check ?? [];
  const program = name === undefined || name.includes('/') ? name : findProgram(name, env['PATH']);
  if (program === undefined || !existsSync(program)) return;
  const commands = { ...spec.commands, check: [program, ...(spec.commands.check ?? []).slice(1)] };
  const record = await runStep(
    { spec: { ...spec, commands }, env, self: placeholderMember(hostname()) },
    'check',
    target,
  );
  if (record?.ok !== false) return;
  throw new CodedError(
    'ERR_RECIPE_TARGET',
    `the block was not removed, because ${target.path} fails its check without it (${described(record)}). Change the lines that depend on the block, or omit -clean to keep it as static configuration`,
  );
}

/**
 * Removes a managed block and its markers, with the same safeguards as a render. The rest of the file is unchanged.
 * In an adopted section, only the markers are removed.
 * @param check rejects if the staged file must not be installed
 * @returns false if the file had no block
 * @throws CodedError `ERR_RENDER_BLOCK`, `ERR_RENDER_TARGET`, `ERR_RENDER_LOCK`
 */
export async function cleanBlock(
  target: string,
  block: ManagedBlock,
  path: string | undefined,
  check?: (opened: Target) => Promise<void>,
): Promise<boolean> {
  const isAdopted = block.missing !== undefined;
  const withoutBlock = (text: string): string | undefined => {
    const { before, inside, after } = splitAtBlock(target, text, block);
    return inside === undefined ? undefined : before + (isAdopted ? inside.replace(NOTICE, '') : '') + after;
  };
  return await editFile(target, withoutBlock, path, isAdopted ? undefined : check);
}

/**
 * Changes another program's file with the same safeguards as a render.
 * @param edit receives the bytes as Latin-1, and returns undefined if there is nothing to change
 * @returns false if the file is unchanged
 * @throws CodedError `ERR_RENDER_TARGET`, `ERR_RENDER_LOCK`
 */
export async function editFile(
  target: string,
  edit: (text: string) => string | undefined,
  path: string | undefined,
  check?: (opened: Target) => Promise<void>,
): Promise<boolean> {
  // The program that used the target file may have been uninstalled, and the program's directories may be gone too.
  if (!existsSync(target)) return false;
  return await withTarget(target, undefined, (opened) =>
    withLock(opened, async () => {
      await recover(opened);
      const known = readTarget(opened);
      const text = known && edit(known.bytes.toString('latin1'));
      if (known === undefined || text === undefined) return false;
      const bytes = Buffer.from(text, 'latin1');
      try {
        const staged = await stage(opened, bytes, known, known.stats.mode, path);
        await check?.(opened);
        const replacement = await checkMounts(opened, staged);
        if (isChangedSince(opened, known))
          throw targetError(target, 'another program changed the file; repeat the command');
        await swapIn(opened, bytes, known, replacement);
      } finally {
        await removeIfThere(opened.staged);
      }
      return true;
    }),
  );
}
