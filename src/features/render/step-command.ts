// Runs a renderer's check, reload and verify commands, and describes their results.

import { existsSync } from 'node:fs';
import type { CommandRecord } from '../../api/renderers.ts';
import { CodedError } from '../../base/errors.ts';
import type { MemberInfo } from '../../events/event.ts';
import { errorLine } from '../../system/programs/error-line.ts';
import { runCommand } from './file/command.ts';
import type { SharedBlock } from './file/shared-file.ts';
import type { Target } from './file/target.ts';
import { fillArguments, type RendererSpec, type Step, VARIABLES } from './spec.ts';

interface StepContext {
  readonly spec: RendererSpec;
  readonly self: MemberInfo;
  readonly shared?: SharedBlock | undefined;
  readonly env: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
}

/** Resolves with undefined if the renderer has no command for this step. */
export async function runStep(
  { spec, env, signal, self, shared }: StepContext,
  step: Step,
  target: Target,
): Promise<CommandRecord | undefined> {
  const argv = spec.commands[step];
  if (argv === undefined) return undefined;
  const values = { staged: target.stagedPath, target: target.path, name: spec.name };
  const variables: Record<string, string> = {
    ...env,
    REEVE_STEP: step,
    REEVE_SELF_NAME: self.name,
    [VARIABLES.target]: values.target,
    [VARIABLES.name]: values.name,
  };
  if (step === 'check') variables[VARIABLES.staged] = values.staged;
  if (step === 'reload' && existsSync(target.old)) variables['REEVE_OLD'] = target.oldPath;
  // If the backup has another writer's unloaded change, a script that compares the versions would skip the reload.
  if (step === 'reload' && shared?.needsReload) variables['REEVE_FULL_RELOAD'] = '1';
  return await runCommand({
    step,
    argv: fillArguments(argv, values),
    env: variables,
    timeoutMs: spec.timeoutMs,
    signal,
  });
}

/** True if the command itself rejected the file. A timeout, a signal or a missing program does not count. */
export function isRejection({ exitCode = 0 }: CommandRecord): boolean {
  return exitCode !== 0;
}

export function checkFailure(record: CommandRecord): CodedError {
  return new CodedError('ERR_RENDER_CHECK', `check failed, the file was not touched: ${described(record)}`);
}

/** @param again the reload after the rollback */
export function rolledBack(record: CommandRecord, again: CommandRecord | undefined): CodedError {
  const after = again?.ok === false ? `; the reload after the rollback also failed: ${described(again)}` : '';
  return new CodedError(
    'ERR_RENDER_ROLLED_BACK',
    `${record.step} failed, the change was rolled back: ${described(record)}${after}`,
  );
}

export function failureWithoutRollback(record: CommandRecord): CodedError {
  return new CodedError(
    'ERR_RENDER',
    `${record.step} failed and will be retried; the file stays, because no other version is known: ${described(record)}`,
  );
}

export function described({ argv, outcome, stdout, stderr }: CommandRecord): string {
  const lastLine = errorLine(stderr) || errorLine(stdout);
  return `${argv[0]}: ${outcome}${lastLine === '' ? '' : `: ${lastLine}`}`;
}
