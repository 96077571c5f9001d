import { lstatSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { messageOf } from '../../../base/errors.ts';
import { codeOf } from '../../../system/errors.ts';
import { diagnoseCommand, diagnoseScript, statsOf } from '../../../system/programs/script-diagnostics.ts';
import { filesRun } from '../../../system/programs/script-files.ts';
import type { JobSpec } from '../config.ts';
import { restrictionOf } from '../signing/allowed-signers.ts';
import { readSignersFile } from '../signing/signers-file.ts';

/** Only this many ignored lines of one signers file are reported. */
const MAX_REPORTED_LINES = 10;

/** Returns the reasons why a job would fail or be refused on this host. None of the reasons stops the agent from starting. */
export function jobWarnings(job: JobSpec, now: Date): string[] {
  return [
    ...programProblems(job).map((problem) => `${problem}. The job fails until this is fixed`),
    ...(job.signers === undefined ? [] : signersProblems(job.signers, now)),
  ].map((text) => `job '${job.name}': ${text}`);
}

function programProblems({ command, directory }: JobSpec): string[] {
  if (directory !== undefined && isMissing(directory)) return [`the directory '${directory}' does not exist`];
  // Skip names that contain characters that the shell expands, because the real file name is unknown.
  const files = filesRun(command).filter((file) => !/[$~*?'"`\\]/.test(file));
  return files.flatMap((file) => {
    const path = resolve(directory ?? '.', file);
    if (isMissing(path)) return [`'${file}' does not exist`];
    // A script that is passed to an interpreter needs no execute permission, so only its line endings are checked.
    const problem = isInterpreted(command, file) ? diagnoseCommand(path, 1) : diagnoseScript(path);
    return problem ?? [];
  });
}

function isInterpreted(command: readonly string[], file: string): boolean {
  const words = command[1] === '-c' ? (command[2] ?? '').trim().split(/\s+/) : command;
  const program = words.find((word) => !/^(?:\w+=.*|exec)$/.test(word));
  return program?.includes(file) !== true;
}

/**
 * True if the path does not exist or is a broken symlink. A path that the current user may not access does not count as
 * missing.
 */
function isMissing(path: string): boolean {
  try {
    return lstatSync(path).isSymbolicLink() && statsOf(path) === undefined;
  } catch (error) {
    return codeOf(error) !== 'EACCES';
  }
}

function signersProblems(path: string, now: Date): string[] {
  const consequence = 'Every request for the job is refused';
  if (!isAbsolute(path)) {
    return [`the signers file '${path}' is relative to the agent's working directory; use an absolute path`];
  }
  try {
    const { signers, invalid } = readSignersFile(path);
    const restricted = signers.flatMap((signer) => {
      const problem = restrictionOf(signer, now);
      return problem === undefined ? [] : [{ line: signer.line, problem }];
    });
    const problems = [...invalid, ...restricted]
      .sort((a, b) => a.line - b.line)
      .slice(0, MAX_REPORTED_LINES)
      .map(({ line, problem }) => `${path}:${line} allows no signer: ${problem}`);
    if (restricted.length < signers.length) return problems;
    return [...problems, `the signers file '${path}' has no usable Ed25519 key. ${consequence}`];
  } catch (error) {
    return [`${messageOf(error)}. ${consequence}`];
  }
}
