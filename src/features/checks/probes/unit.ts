import type { CheckResult } from '../../../api/checks.ts';
import { type Environment, exitText, runProgram } from '../../../system/programs/run-program.ts';
import type { CheckSpec } from '../spec.ts';
import { OUTPUT_BYTES } from './network.ts';

const HEALTHY_STATES = ['active', 'reloading', 'refreshing'];

export async function unitProbe(
  { target, timeoutMs }: Pick<CheckSpec, 'target' | 'timeoutMs'>,
  env: Environment,
  signal: AbortSignal,
): Promise<CheckResult> {
  const argv = ['systemctl', 'show', '--property=LoadState,ActiveState,SubState', '--', target];
  const { exit, why, stdout, stderr } = await runProgram({
    argv,
    env,
    timeoutMs,
    signal,
    keepBytes: OUTPUT_BYTES,
  });
  const lastLine = stderr.trimEnd().split('\n').at(-1) || exitText(exit);
  const failed = exitText(exit) === undefined ? undefined : lastLine;
  const error = why === 'finished' ? failed : `no answer from systemd within ${timeoutMs / 1_000}s`;
  if (error !== undefined) return { verdict: 'failing', text: error, output: stderr };
  const facts = new Map(stdout.split('\n').map((line) => line.split('=', 2) as [string, string]));
  const state = facts.get('ActiveState') ?? '';
  const text =
    facts.get('LoadState') === 'not-found' ? 'there is no such unit' : `${state} (${facts.get('SubState')})`;
  return { verdict: HEALTHY_STATES.includes(state) ? 'passing' : 'failing', text, output: '' };
}
