// Prints the output of a run, as text or as JSON. The output is printed piece by piece while the output is
// being fetched.

import { isUtf8 } from 'node:buffer';
import { isFailure, type RunStatus, type TargetRecord } from '../../../api/jobs.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { groupBy } from '../../../base/group.ts';
import { jsonText, plural } from '../../../base/text.ts';
import { type CommandContext, EXIT } from '../../command.ts';
import { palette, printable } from '../../style.ts';
import type { AgentLink } from './agent-link.ts';
import { nodeList } from './node-list.ts';
import { hasOutput, type JobOutput, outputKey, withOutputs } from './outputs.ts';

const NEWLINE = 0x0a;

export function exitCodeOf({ state }: RunStatus): number {
  if (state === 'running') return EXIT.runUnfinished;
  return state === 'succeeded' ? EXIT.ok : EXIT.error;
}

export function cutNotice(cutBytes: number): string {
  return `The output was cut at the limit of 1 MiB per host; ${plural(cutBytes, 'byte')} could not be kept.`;
}

/**
 * Prints each distinct output once, below the names of its targets. The output of failed targets comes last,
 * so that this output stays on the screen. Returns false if an output is unavailable.
 */
export async function printOutputs(
  link: AgentLink,
  { id, targets: all }: RunStatus,
  targets: readonly TargetRecord[],
  { out, screen }: CommandContext,
): Promise<boolean> {
  const paint = palette(screen.colours);
  const keyOf = (target: TargetRecord): string => `${outputKey(target)} ${target.cutBytes ?? 0}`;
  const groups = groupBy(
    targets.filter((target) => hasOutput(target) || target.state === 'running'),
    keyOf,
  );
  const hasFailure = (group: readonly TargetRecord[]): number => +group.some(({ state }) => isFailure(state));
  const firsts = [...groups.values()].sort((a, b) => hasFailure(a) - hasFailure(b)).map(([first]) => first);
  let isComplete = true;
  for await (const [first, output] of withOutputs(link, id, firsts, all)) {
    if (out.broken.aborted || link.isClosed) break;
    const names = (groups.get(keyOf(first)) ?? []).map(({ node }) => node);
    const remark = first.state === 'running' ? 'still running' : names.length > 1 && `${names.length} hosts`;
    out.line(`\n${paint.bold(`--- ${nodeList(names)}${remark ? ` (${remark})` : ''} ---`)}`);
    if ('error' in output) {
      isComplete = false;
      out.line(paint.yellow(`The output is unavailable: ${printable(output.error)}`));
      continue;
    }
    out.data(output.bytes);
    if (output.bytes.length > 0 && output.bytes.at(-1) !== NEWLINE) out.line('');
    if (first.cutBytes) out.line(paint.yellow(cutNotice(first.cutBytes)));
    await out.ready();
  }
  return isComplete;
}

/** Prints the status as one JSON document with one line per target. Returns false if an output is unavailable. */
export async function printJson(
  link: AgentLink,
  { version: _, isSuperseded: _isSuperseded, targets: all, ...run }: RunStatus,
  targets: readonly TargetRecord[],
  { out }: CommandContext,
): Promise<boolean> {
  const fields = Object.entries(run).map(([name, value]) => `  "${name}": ${jsonText(value)},`);
  out.line(['{', ...fields, '  "targets": ['].join('\n'));
  let isComplete = true;
  for await (const [target, output] of withOutputs(link, run.id, targets, all)) {
    if (out.broken.aborted) break;
    isComplete &&= 'bytes' in output;
    out.line(
      `    ${jsonText({ ...target, ...outputFields(output) })}${target === targets.at(-1) ? '' : ','}`,
    );
    await out.ready();
  }
  out.line('  ]\n}');
  return isComplete;
}

function outputFields(output: JobOutput): Readonly<Record<string, string>> {
  if ('error' in output) return { outputError: output.error };
  const bytes = asBuffer(output.bytes);
  return { output: bytes.toString(), ...(!isUtf8(bytes) && { outputBase64: bytes.toString('base64') }) };
}
