// Explains a verdict in the reason of a run.

import { UNDECLARED_FIX } from '../../../../api/releases.ts';
import { listed } from '../../../../base/format.ts';
import { groupBy } from '../../../../base/group.ts';
import type { Finding } from './verdict.ts';

export const undeclaredText = (names: readonly string[]): string =>
  `the job is not declared on ${listed(names)}, although its 'tags' match; ${UNDECLARED_FIX}`;

function groupText(group: readonly [Finding, ...Finding[]]): string {
  const [{ state, report }] = group;
  const names = group.map(({ name }) => name);
  if (state === 'undeclared') return undeclaredText(names);
  if (state === 'unknown') return `no report of the release and the checks came from ${listed(names)}`;
  if (state !== 'failing') return `another release may be in service on ${listed(names)}`;
  return `the checks fail on ${listed(names)}: ${report?.checks.reason}`;
}

export function differenceText(findings: readonly Finding[]): string {
  return [...groupBy(findings, ({ state }) => state).values()].map(groupText).join('; ');
}
