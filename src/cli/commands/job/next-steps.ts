import { isFailure, isResult, type RunStatus } from '../../../api/jobs.ts';
import { listed } from '../../../base/format.ts';
import { shellWord } from '../../../base/text.ts';
import { fill, printable } from '../../style.ts';
import type { AgentFlags } from './agent-link.ts';
import { hasOutput } from './outputs.ts';

/** Suggests the commands that an operator may want to run next. */

type Step = readonly [purpose: string, command: string];

/** Returns a `job` command line that connects to the same agent as the current command. */
export function jobCommand(program: string, flags: AgentFlags, ...words: readonly string[]): string {
  const address = flags['rpc-addr'] === '' ? [] : [`-rpc-addr=${flags['rpc-addr']}`];
  return printable([program, 'job', ...words, ...address].map(shellWord).join(' '));
}

/** Returns one line per suggestion. A run that has succeeded needs no suggestions. */
export function nextSteps(status: RunStatus, program: string, flags: AgentFlags): string[] {
  const { id, state, targets } = status;
  const job = (...words: string[]): string => jobCommand(program, flags, ...words);
  const steps: Step[] = [];
  const failures = targets.filter((target) => isFailure(target.state));
  const failed = failures.find(hasOutput);
  if (failed !== undefined) steps.push(['Show the output', job('logs', id, failed.node)]);
  if (state === 'running') {
    steps.push(['Follow the run', job('status', '-follow', id)], ['Cancel the run', job('cancel', id)]);
  } else if (state !== 'succeeded') {
    const remaining = targets.filter((target) => target.state !== 'succeeded' && !isFailure(target.state));
    const newer = remaining.filter(({ reason }) => reason?.includes('job resume -overwrite'));
    const hasRemaining = remaining.length > newer.length;
    // A resumed run stops again immediately if the number of failed targets still exceeds `-max-failures`.
    const isOverBudget = failures.length > (status.plan.rollout.maxFailures ?? Infinity);
    const budget = isOverBudget ? [`-max-failures=${failures.length}`] : [];
    if (failures.length > 0) steps.push(['Retry the failed targets', job('resume', '-retry-failed', id)]);
    if (hasRemaining || state === 'interrupted')
      steps.push([
        failures.length > 0 ? 'Skip the failed targets' : 'Resume the run',
        job('resume', ...budget, id),
      ]);
    if (newer.length > 0) steps.push(['Overwrite the later run', job('resume', '-overwrite', ...budget, id)]);
  }
  const drained = targets.filter((target) => target.drained && isResult(target.state));
  if (drained.length > 0) {
    const hosts = printable(listed(drained.map(({ node }) => node)));
    const { job: name, args } = status.plan.request;
    if (args.length > 0) {
      const nodes = drained.map(({ node }) => `-node=${node}`);
      steps.push(['Roll back', job('run', ...nodes, name, 'PREVIOUS_ARGUMENTS')]);
    }
    steps.push(['End the maintenance', `${program} maint off   # run this on ${hosts}`]);
  }
  const width = Math.max(0, ...steps.map(([purpose]) => purpose.length + 1));
  return steps.map(([purpose, command]) => `${fill(`${purpose}:`, width)} ${command}`);
}
