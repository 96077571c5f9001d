import type { InstallPlan, PlannedFile } from '../../../recipes/install.ts';
import type { Choice } from '../../../recipes/options.ts';
import { notesOf } from '../../../recipes/options.ts';
import { unifiedDiff } from '../../../render/diff.ts';
import { goJson, type Json } from '../../format.ts';
import type { NextStep } from './agents.ts';

/** What `recipe add` tells people and programs. */

const STATE_LABELS = {
  new: 'new',
  same: 'as it was',
  ours: 'changed',
  edited: 'written over',
  foreign: 'written over',
} as const;

/** The result of `recipe add`. */
export interface AddReport {
  readonly plan: InstallPlan;
  readonly choice: Choice;
  readonly written: readonly PlannedFile[];
  /** What it needs and this host lacks: a program, a directory. */
  readonly missing: readonly string[];
  /** The agent is that of the installed service. */
  readonly isSandboxed: boolean;
  /** The line a sandboxed agent's unit lacks; undefined where nothing is lacking. */
  readonly sandbox: string | undefined;
  readonly next: NextStep;
}

/** What was written, for people. */
export function addText({ plan, choice, written, missing, isSandboxed, sandbox }: AddReport): string {
  const { recipe, target } = plan;
  if (written.length === 0) {
    return `${plan.name} is installed in ${plan.directory} exactly so already; nothing was written.`;
  }
  const width = Math.max(...written.map(({ path }) => path.length));
  const rows = written.map(({ path, what, standing }) => {
    const kept = standing === 'edited' || standing === 'foreign' ? `; the old one is ${path}.old` : '';
    return `  ${path.padEnd(width)}  ${what}, ${STATE_LABELS[standing]}${kept}`;
  });
  const lists = recipe.lists.statuses.join(', ');
  const keeps =
    target === '' ? [] : [`It keeps ${target}${lists === '' ? '' : `, with members that are ${lists}`}.`];
  return [
    'Wrote',
    ...rows,
    '',
    ...keeps,
    ...notesOf(recipe, choice).map((note) => `Once: ${note}`),
    ...missing.map((one) => `Missing: ${one}; the file cannot be kept without it.`),
    ...(missing.length > 0 && isSandboxed
      ? [
          '      Install it first, then: systemctl restart reeve (its sandbox opens only what is there when it starts)',
        ]
      : []),
    ...(sandbox === undefined
      ? []
      : [
          "Once: the agent's systemd unit is sandboxed. Add -systemd to this command, or write a drop-in with",
          `      ${sandbox}`,
        ]),
  ].join('\n');
}

/** What is left to do; nothing where nothing was written. */
export function nextLines({ plan, written, next }: AddReport, program: string): readonly string[] {
  if (written.length === 0) return [];
  return [
    '',
    `Next: ${next.command}`,
    `      (${next.why}; then '${program} ${showing(plan)}' shows how it stands)`,
  ];
}

/** `-now` has done it. */
export function doneText({ plan, next }: AddReport, program: string): string {
  return `\nThis was run: ${next.command}\n      ('${program} ${showing(plan)}' shows how it stands)`;
}

/** The command that shows what a recipe does. */
function showing({ recipe }: InstallPlan): string {
  if (recipe.duty !== undefined) return 'duty';
  return recipe.renderer === undefined ? 'handlers' : 'render -list';
}

/** For programs. */
export function addRecord({ plan, choice, written, missing, next }: AddReport): string {
  const record: Json = {
    name: plan.name,
    recipe: plan.recipe.name,
    target: plan.target,
    files: plan.files.map(({ path, standing }) => ({
      path,
      standing,
      written: written.some((one) => one.path === path),
    })),
    once: notesOf(plan.recipe, choice),
    missing,
    next: next.command,
  };
  return goJson(record);
}

/** What would be written, as differences. */
export function planText({ files }: InstallPlan): string {
  return files
    .map(({ path, bytes, present, standing }) =>
      standing === 'same'
        ? `# ${path} is as it would be written`
        : unifiedDiff(path, present?.toString(), bytes.toString()),
    )
    .join('\n');
}
