import { isAbsolute } from 'node:path';
import { tryOr } from '../../../base/try-or.ts';
import type { JobSpec } from '../config.ts';
import { hasUndeclaredReboot, UNDECLARED_REBOOT } from '../reboot-command.ts';
import { restrictionOf } from '../signing/allowed-signers.ts';
import { readSignersFile, signersFileProblem } from '../signing/signers-file.ts';

/** Only this many ignored lines of one signers file are reported. */
const MAX_REPORTED_LINES = 10;

/** Returns the reasons why a job would be refused or is unsafe on this host. None of the reasons stops the agent from starting. */
export function jobWarnings(job: JobSpec, now: Date): string[] {
  return [
    ...(hasUndeclaredReboot(job) ? [UNDECLARED_REBOOT] : []),
    ...(job.signers === undefined ? [] : signersProblems(job.signers, now)),
  ].map((text) => `job '${job.name}': ${text}`);
}

function signersProblems(path: string, now: Date): string[] {
  if (!isAbsolute(path)) {
    return [`the signers file '${path}' is relative to the agent's working directory; use an absolute path`];
  }
  const problem = signersFileProblem(path, now);
  return [
    ...tryOr(() => ignoredLines(path, now), []),
    ...(problem === undefined ? [] : [`${problem}. Every request for the job is refused`]),
  ];
}

function ignoredLines(path: string, now: Date): string[] {
  const { signers, invalid } = readSignersFile(path);
  const restricted = signers.flatMap((signer) => {
    const problem = restrictionOf(signer, now);
    return problem === undefined ? [] : [{ line: signer.line, problem }];
  });
  return [...invalid, ...restricted]
    .sort((a, b) => a.line - b.line)
    .slice(0, MAX_REPORTED_LINES)
    .map(({ line, problem }) => `${path}:${line} allows no signer: ${problem}`);
}
