// Validates a rendered file by running the program that normally reads the file.

import { accessSync, constants, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, isAbsolute, join } from 'node:path';
import { runCommand } from '../features/render/file/command.ts';
import { recipeText } from './files.ts';
import type { Recipe } from './recipe.ts';

const CHECK_TIMEOUT_MS = 30_000;

/** Directories that contain daemons. Debian omits these directories from an ordinary user's PATH. */
const MORE_PATH = ['/usr/sbin', '/sbin', '/usr/local/sbin'];

/** The search path, extended with the directories that contain daemons. */
export function daemonPath(path: string | undefined): string {
  return [path ?? '/usr/bin:/bin', ...MORE_PATH].join(delimiter);
}

/** The path of a program, or undefined if the program is not installed. */
export function findProgram(program: string, path: string | undefined): string | undefined {
  const places = isAbsolute(program)
    ? [program]
    : daemonPath(path)
        .split(delimiter)
        .map((folder) => join(folder, program));
  return places.find((place) => {
    try {
      accessSync(place, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

/**
 * Validates a rendered file with the recipe's checker program. Returns the checker's error message, or undefined if the
 * file is valid.
 * @param name the file name to use
 */
export async function checkFile(
  recipe: Recipe,
  name: string,
  bytes: Uint8Array,
  path: string | undefined,
): Promise<string | undefined> {
  const { checker, folder } = recipe;
  if (checker === undefined) return undefined;
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'reeve-recipe-'));
  const work = temporary.path;
  const argv = { staged: join(work, checker.name ?? name), wrap: join(work, 'wrap.conf'), work, folder };
  const fill = (text: string): string =>
    Object.entries(argv).reduce((done, [word, value]) => done.replaceAll(`{${word}}`, value), text);
  writeFileSync(argv.staged, bytes);
  if (checker.wrap !== undefined) {
    writeFileSync(argv.wrap, fill(recipeText(recipe, checker.wrap)));
  }
  const record = await runCommand({
    step: 'check',
    argv: checker.argv.map(fill),
    env: { PATH: daemonPath(path), HOME: work, LC_ALL: 'C.UTF-8' },
    timeoutMs: CHECK_TIMEOUT_MS,
  });
  if (record.ok) return undefined;
  return `${checker.argv[0]}: ${record.outcome}\n${`${record.stdout}${record.stderr}`.trim()}`;
}
