// Identifies the processes of a job that runs as a child of the agent.

import { JOB_ID_VARIABLE } from '../../../api/jobs.ts';
import { terminateTree, variablesOf } from '../../../system/programs/process-tree.ts';
import type { ProgramEnvironment } from '../../../system/scripts/environment.ts';

/** Several agents on one host can take part in a run, and an earlier round of the run may have left a daemon. */
const MARK_NAMES = [JOB_ID_VARIABLE, 'REEVE_JOB_ROUND', 'SERF_SELF_NAME'];

/** Returns `NAME=value` entries that together identify one execution of a job. Its child processes inherit them. */
export function marksOf(environment: ProgramEnvironment): readonly string[] {
  return MARK_NAMES.map((name) => `${name}=${environment[name]}`);
}

/** Terminates a script that a previous agent process started, and the processes that the script has started. */
export function terminateOrphan(pid: number, graceMs: number): void {
  const found = variablesOf(pid).filter((entry) => MARK_NAMES.some((name) => entry.startsWith(`${name}=`)));
  terminateTree(pid, graceMs, { variables: found.length === MARK_NAMES.length ? found : [], pipes: [] });
}
