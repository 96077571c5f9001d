import { basename, dirname } from 'node:path';
import { listed } from '../../../base/format.ts';
import { isWarning, noteText } from '../../../base/notes.ts';
import { unifiedDiff } from '../../../features/render/diff.ts';
import type { InstallPlan, PlannedFile } from '../../../recipes/install.ts';
import type { Choice } from '../../../recipes/options.ts';
import { notesOf } from '../../../recipes/options.ts';
import type { NextStep } from '../../../system/programs/local-agents.ts';
import { goJson, type Json } from '../../format.ts';
import { printable } from '../../style.ts';
import { type Fit, needsMarkers } from './adopt.ts';
import { changeLines, type TargetChange } from './target-change.ts';

export interface AddReport {
  readonly plan: InstallPlan;
  readonly choice: Choice;
  /** The options of the earlier installation that still apply, as flags. */
  readonly kept: readonly string[];
  readonly written: readonly PlannedFile[];
  readonly change: TargetChange;
  readonly fit: Fit;
  /** Required programs and directories that this host lacks. */
  readonly missing: readonly string[];
  /** True if the agent is a systemd service that needs a drop-in to write the target. */
  readonly isSandboxed: boolean;
  /** False for a recipe from the user's own folder. */
  readonly isShipped: boolean;
  /** The lines that must be added to the agent's unit, if any. */
  readonly sandbox: string | undefined;
  readonly next: NextStep;
}

export function addText(report: AddReport, isNow: boolean): string {
  const { plan, choice, written, change, fit, missing, isSandboxed, sandbox } = report;
  const { recipe, target } = plan;
  if (written.length === 0 && !needsMarkers(fit)) {
    return `${plan.name} is already installed in ${plan.directory} and up to date; nothing was written.`;
  }
  const lists = recipe.lists.statuses.join(', ');
  const keeps =
    target === '' || (isNow && recipe.renderer !== undefined)
      ? []
      : [`The recipe manages ${target}${lists === '' ? '' : ` and lists members that are ${lists}`}.`];
  return [
    ...fileLines(report),
    ...(needsMarkers(fit) && change.diff === '' ? [`Added the markers to ${target}.`] : []),
    ...changeLines(change),
    ...(change.diff !== '' && change.copy === undefined ? [''] : []),
    ...keeps,
    ...fit.notes.map(noteText).map(printable),
    ...notesOf(recipe, choice).map((note) => `One-time setup: ${note}`),
    ...missing.map(
      (requirement) =>
        `Missing: ${requirement}; ${target === '' ? 'the recipe needs it' : 'the file cannot be updated without it'}.`,
    ),
    ...(missing.length > 0 && isSandboxed && target !== ''
      ? [
          '      Install the missing items first, then: reeve restart -service (the systemd sandbox allows only paths that exist when the service starts)',
        ]
      : []),
    ...(sandbox === undefined
      ? []
      : [
          "One-time setup: the agent's systemd unit lacks access that the recipe needs. Add -systemd to this command, or write a drop-in with",
          `      ${sandbox}`,
        ]),
  ].join('\n');
}

/** The recipe's own files share one line. Each drop-in and each overwritten file gets a line of its own. */
function fileLines({ plan: { directory }, written }: AddReport): readonly string[] {
  const own: string[] = [];
  const others: string[] = [];
  for (const { path, what, standing, bytes } of written) {
    const isSaved = standing === 'edited' || standing === 'foreign';
    const saved = isSaved ? `; the previous version is saved as ${path}.old` : '';
    if (bytes === undefined)
      others.push(`Removed the ${what} ${path}, which the unit does not need${saved}.`);
    else if (!isSaved && dirname(path) === directory) own.push(basename(path));
    else others.push(`${isSaved ? 'Overwrote' : 'Wrote'} the ${what} ${path}${saved}.`);
  }
  return own.length === 0 ? others : [`Wrote ${listed(own)} in ${directory}.`, ...others];
}

export function keptLines({ kept }: AddReport): readonly string[] {
  return kept.length === 0
    ? []
    : [`Earlier options are kept (-reset drops them): ${printable(kept.join(' '))}`];
}

/** Describes the user's next step. Returns no lines if no file was written. */
export function nextLines({ plan, written, next }: AddReport, program: string): readonly string[] {
  if (written.length === 0) return [];
  return [
    '',
    `Next: ${next.command}`,
    `      (${next.why}; then check the status with '${program} ${showing(plan)}')`,
  ];
}

/** Returns the subcommand that shows the status of the installed recipe. */
export function showing({ recipe }: InstallPlan): string {
  if (recipe.duty !== undefined || 'recipe_duties' in recipe.additions) return 'duty';
  return recipe.renderer === undefined ? 'handlers' : 'render -list';
}

export function addRecord({ plan, choice, kept, written, change, fit, missing, next }: AddReport): string {
  const warnings = fit.notes.filter((note) => isWarning(note)).map(noteText);
  const record: Json = {
    name: plan.name,
    changed: needsMarkers(fit) || plan.files.some(({ standing }) => standing !== 'same'),
    kept,
    recipe: plan.recipe.name,
    target: plan.target,
    files: plan.files.map(({ path, standing }) => ({
      path,
      standing,
      written: written.some((file) => file.path === path),
    })),
    diff: change.diff,
    copy: change.copy ?? null,
    ...(fit.adopted && { adoption: fit.notes.map(noteText) }),
    ...(warnings.length > 0 && { warnings }),
    once: notesOf(plan.recipe, choice),
    missing,
    next: next.command,
  };
  return goJson(record);
}

/**
 * Formats a dry run as unified diffs. To make the target's diff stand out, some new files are only named: all of them
 * in an adoption, and reeve's own files on a terminal.
 */
export function planText({ plan, change, fit, isShipped }: AddReport, isTerminal: boolean): string {
  return plan.files
    .map(({ path, what, bytes, present, standing }) => {
      if (standing === 'same') return `# ${path} would not change`;
      const isOwn = isShipped && path !== plan.fragmentPath && what !== 'drop-in';
      if (standing === 'new' && (fit.adopted || (isTerminal && isOwn)))
        return `# ${path} would be created (${what})`;
      return unifiedDiff(path, present?.toString(), bytes?.toString() ?? '');
    })
    .concat(changeLines(change), fit.notes.map(noteText).map(printable))
    .join('\n');
}
