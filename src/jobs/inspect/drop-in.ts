import { join } from 'node:path';
import { type Directives, DROP_IN_DIRECTORY, directiveLines, isWithin } from '../../system/unit-sandbox.ts';
import type { JobSpec } from '../config.ts';
import { accessOf, type Need } from './access.ts';

/** Builds the systemd drop-in that gives the sandboxed agent the access that the agent's jobs need. */

export interface JobsDropIn {
  readonly path: string;
  readonly text: string;
}

/**
 * Returns undefined if the sandbox and the installed drop-ins already allow everything. Otherwise, the drop-in covers
 * the needs of all jobs, so that the new drop-in can replace an earlier version.
 */
export function jobsDropIn(jobs: readonly JobSpec[], installed: Directives): JobsDropIn | undefined {
  const needsOfJobs = jobs.map((job) => ({ name: job.name, needs: accessOf(job).needs }));
  const all = needsOfJobs.flatMap(({ needs }) => needs);
  if (all.every((need) => isGranted(need, installed))) return undefined;
  const directives = new Map<string, readonly string[]>();
  for (const { directive, values } of all) {
    directives.set(directive, [...new Set([...(directives.get(directive) ?? []), ...values])]);
  }
  // Another drop-in may have made the home directories writable, and this drop-in must not undo that change.
  if (isOff(installed.get('ProtectHome'))) directives.delete('ProtectHome');
  const comments = needsOfJobs.flatMap(({ name, needs }) =>
    [...new Set(needs.map(({ reason }) => reason))].map((reason) => `# The job ${name} ${reason}.`),
  );
  const text = [...comments, '[Service]', ...directiveLines(directives), ''].join('\n');
  return { path: join(DROP_IN_DIRECTORY, 'jobs.conf'), text };
}

function isGranted({ directive, values }: Need, installed: Directives): boolean {
  const granted = installed.get(directive) ?? [];
  if (directive === 'ReadWritePaths') {
    const pathOf = (value: string): string => value.replace(/^[-+]+/, '');
    return (
      isOff(installed.get('ProtectSystem')) ||
      values.every((value) => isWithin(pathOf(value), granted.map(pathOf)))
    );
  }
  // A single tilde restores all capabilities.
  if (directive === 'CapabilityBoundingSet')
    return granted.includes('~') || values.every((value) => granted.includes(value));
  return isOff(granted) || granted.at(-1) === values[0];
}

/** True if the last value of a directive is one of systemd's spellings of false. */
function isOff(values: readonly string[] | undefined): boolean {
  return /^(?:no|false|off|0)$/i.test(values?.at(-1) ?? '');
}
