import type { JobCandidate, JobPlan } from '../../../api/jobs.ts';
import { span } from '../../../base/format.ts';
import { plural } from '../../../base/text.ts';
import { titledTable } from '../../layout.ts';
import { type Palette, printable } from '../../style.ts';
import { planText } from './text.ts';

/** Formats the plan that `job run -dry-run` prints. The targets are in the order of execution. */
export function dryRunText(
  plan: JobPlan,
  targets: readonly JobCandidate[],
  inputBytes: number,
  paint: Palette,
): string {
  const { batch, maxFailures, minHealthy, drainTimeoutMs } = plan.rollout;
  const canary = batch > 0 ? targets.find(({ obstacle }) => obstacle === undefined) : undefined;
  const rows = targets.map((target) => {
    const { node, obstacle, signed, drain, reboot } = target;
    const steps = [signed && 'verify the signature', drain && 'drain', 'run', reboot && 'reboot'];
    const checks = [(drain || reboot) && 'wait for passing checks', drain && 'return to service'];
    const expected =
      [...steps, ...checks].filter(Boolean).join(', ') + (target === canary ? ' (canary)' : '');
    return [
      printable(node),
      obstacle ? paint.yellow(`${obstacle.state}: ${printable(obstacle.reason)}`) : expected,
    ];
  });
  const drainLines = [
    `Healthy instances to keep per service: ${minHealthy ?? '1 if the service has more than one instance'}`,
    `Drain timeout: ${span(drainTimeoutMs)}`,
  ];
  return [
    `Dry run: ${planText(plan)}`,
    `Failures allowed: ${maxFailures ?? 'unlimited'}`,
    ...(targets.some(({ drain }) => drain) ? drainLines : []),
    `Standard input: ${inputBytes === 0 ? 'none' : plural(inputBytes, 'byte')}`,
    '',
    titledTable(['NODE', 'PLAN'], rows, paint),
  ].join('\n');
}
