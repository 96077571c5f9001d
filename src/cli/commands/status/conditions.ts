// Turns the conditions of a diagnosis into problems with a next step.

import { CONDITIONS, type Condition, type Diagnosis } from '../../../api/diagnosis.ts';
import type { ClusterProblem, HealthProblem } from '../../../api/health.ts';
import { listed } from '../../../base/format.ts';
import { nameWord, plural } from '../../../base/text.ts';
import { MAX_REBOOT_MINUTES } from '../../../events/absence.ts';

interface Wording {
  readonly what: 'member' | 'service';
  readonly severity: HealthProblem['severity'];
  readonly words: string;
  /** A member that reports a problem of this kind is omitted, because that problem has the cause. */
  readonly reportedAs?: string;
  /** By default, the next step is the command that shows the details. */
  readonly next?: (name: string) => string;
}

const WORDINGS: Readonly<Record<Condition, Wording>> = {
  down: { what: 'service', severity: 'critical', words: 'without a healthy instance' },
  degraded: { what: 'service', severity: 'warning', words: 'with unhealthy instances' },
  failed: { what: 'member', severity: 'warning', words: 'failed' },
  failing: { what: 'member', severity: 'warning', words: 'with failing checks', reportedAs: 'check' },
  maintenance: { what: 'member', severity: 'warning', words: 'in maintenance', reportedAs: 'maint' },
  overdue: {
    what: 'member',
    severity: 'warning',
    words: `stopped for more than ${MAX_REBOOT_MINUTES} minutes`,
    next: (name) =>
      `start the host and its agent; if it is gone permanently, run: reeve force-leave ${nameWord(name)}`,
  },
};

/**
 * Returns one problem for each condition, which covers all affected members or services.
 * @param commands return the command that shows the details of the first affected name
 */
export function conditionProblems(
  { affected }: Diagnosis,
  reported: readonly ClusterProblem[],
  commands: Readonly<Record<Wording['what'], (name: string) => string>>,
): readonly HealthProblem[] {
  return CONDITIONS.flatMap((condition) => {
    const { what, severity, words, reportedAs, next } = WORDINGS[condition];
    const reporters = new Set(
      reported.flatMap((problem) => (problem.what === reportedAs && problem.members) || []),
    );
    const names = affected[condition].filter((name) => !reporters.has(name));
    const [first] = names;
    if (first === undefined) return [];
    const text = `${plural(names.length, what)} ${words}: ${listed(names)}`;
    return { what, severity, text, next: next?.(first) ?? `for details, run: ${commands[what](first)}` };
  });
}
