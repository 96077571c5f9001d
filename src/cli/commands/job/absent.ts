import type { JobPlan, JobTargets } from '../../../api/jobs.ts';
import { printable } from '../../style.ts';
import { jobCommand } from './next-steps.ts';

/** Names the members that a run omits although they are expected back, each with the command that catches it up. */
export function absentLines(
  absent: JobTargets['absent'],
  { job, args }: JobPlan['request'],
  hasInput: boolean,
  program: string,
  flags: Parameters<typeof jobCommand>[1],
): string[] {
  const words = [...(args.some((word) => word.startsWith('-')) ? ['--'] : []), job, ...args];
  return (absent ?? []).flatMap(({ node, stopped }) => [
    `Warning: ${printable(node)} ${stopped ? 'is stopped' : 'has not returned since this agent started'}, so this run omits it. When it is back, run${hasInput ? ' with the same input' : ''}:`,
    `  ${jobCommand(program, flags, 'run', `-node=${node}`, ...words)}`,
  ]);
}
