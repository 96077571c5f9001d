import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { CodedError } from '../../base/errors.ts';
import type { SupervisedSpec } from '../../handlers/supervised.ts';
import { isOpenToWriters, writableByOthers } from '../../system/safe-path.ts';
import { foreignWriters } from '../../system/scripts/script-files.ts';
import { mapSteps, type Steps } from '../../system/time-slices.ts';
import type { AgentSettings } from '../settings.ts';

/**
 * Who may change a configuration. An agent of root runs its handlers as root, so whoever writes there is root after the
 * next reload.
 */

/**
 * Refuses a configuration file or directory of root's agent that other users may write.
 *
 * @throws CodedError `ERR_CONFIG_WRITERS` with the command that closes it
 */
export function refuseOtherWriters(path: string): void {
  const stats = statSync(path);
  // A pipe or `/dev/null` is no place where somebody leaves a handler.
  const isPlace = stats.isFile() || stats.isDirectory();
  if (process.getuid?.() !== 0 || !isPlace) return;
  const refuse = (how: string, remedy: string): never => {
    const text = `Error reading '${path}': ${how}, and this agent would run their handlers as root; ${remedy}`;
    throw new CodedError('ERR_CONFIG_WRITERS', text);
  };
  if (isOpenToWriters(path, stats)) {
    const mode = (stats.mode & 0o7777).toString(8).padStart(4, '0');
    refuse(`other users can write to it (mode ${mode})`, `run: chmod go-w ${path}`);
  }
  const found = writableByOthers(path);
  if (found?.isOwner === false) refuse(`${found.who} can change it through '${found.path}'`, found.remedy);
}

/** Warnings about programs of root's agent that others can change. */
export function* programNotes(
  settings: Pick<AgentSettings, 'handlers' | 'supervised' | 'checks' | 'renderers'>,
): Steps<readonly string[]> {
  const { handlers, supervised, checks, renderers } = settings;
  const programs: readonly Program[] = [
    ...handlers.map(({ kind, command }) => ({
      what: `event handler '${command}'`,
      command: kind === 'module' ? [resolve(command)] : ['sh', '-c', command],
    })),
    ...supervised.map(({ name, command, directory, user }) => ({
      what: `handler '${name}'`,
      command,
      directory,
      user,
    })),
    ...checks.flatMap(({ program }) => (program ? [{ ...program, what: `check '${program.name}'` }] : [])),
    ...renderers.flatMap(({ name, commands }) =>
      Object.values(commands).map((command) => ({ what: `renderer '${name}'`, command: command ?? [] })),
    ),
  ];
  const notes = yield* mapSteps(programs, ({ what, command, directory, user }) =>
    foreignWriters(command, directory, user?.uid).map((text) => `Warning: ${what}: ${text}`),
  );
  return notes.flat();
}

type Program = Pick<SupervisedSpec, 'command'> &
  Partial<Pick<SupervisedSpec, 'directory' | 'user'>> & { readonly what: string };

/** Warnings about configurations of root's agent that another user owns, or could put another in the place of. */
export function ownerNotes(paths: readonly string[]): readonly string[] {
  if (process.getuid?.() !== 0) return [];
  return paths.flatMap((path) => {
    try {
      const found = writableByOthers(path);
      if (found === undefined) return [];
      return [
        `Warning: ${found.who} can change '${path}' through '${found.path}', and so run handlers as root`,
      ];
    } catch {
      // Gone since it was read.
      return [];
    }
  });
}
