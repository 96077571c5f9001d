import { isAbsolute } from 'node:path';
import { statsOf } from '../../../system/programs/script-diagnostics.ts';
import { filesRun } from '../../../system/programs/script-files.ts';
import type { ProgramSpec } from '../../../system/scripts/spec.ts';

/** Finds a script behind a wrapper such as `env` or `tsx`. Other arguments may be files that the process writes. */
const SCRIPT_NAME = /[^\s'";&|<>=]+\.(?:py|sh|[cm]?[jt]s|rb|pl|php)(?![^\s'";&|<>])/g;
const REDIRECTION = />\s*\S+/g;

/** Returns a function that names a script of the command that has been edited or replaced since this call. */
export function watchScripts({ command, directory = '.' }: ProgramSpec): () => string | undefined {
  const versionOf = (file: string): string => {
    const stats = statsOf(isAbsolute(file) ? file : `${directory}/${file}`);
    return `${stats?.ino} ${stats?.size} ${stats?.mtimeMs}`;
  };
  const files = [
    ...(command.join(' ').replace(REDIRECTION, '').match(SCRIPT_NAME) ?? []),
    ...filesRun(command),
  ];
  const versions = files.map(versionOf);
  return () => files.find((file, at) => versionOf(file) !== versions[at]);
}
