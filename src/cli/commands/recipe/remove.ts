import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { warn } from '../../../base/message.ts';
import type { RendererSpec } from '../../../features/render/spec.ts';
import { includerOf, removeAddedInclude } from '../../../recipes/added-include.ts';
import type { JsonObject } from '../../../recipes/recipe.ts';
import { type Installed, installedIn, readRecord } from '../../../recipes/record.ts';
import {
  cleanBlock,
  listenersIn,
  planRemoval,
  type RemovalPlan,
  refuseEditedRemoval,
  refuseInvalid,
  remove,
  type TargetState,
  targetState,
} from '../../../recipes/remove.ts';
import { textOfFile } from '../../../system/files/utf8.ts';
import { type NextStep, nextStep } from '../../../system/programs/local-agents.ts';
import { hasServiceUnit } from '../../../system/systemd/installed-unit.ts';
import { systemctl } from '../../../system/systemd/systemctl.ts';
import { type CommandContext, defineCommand, EXIT, failure, usageError } from '../../command.ts';
import { type FlagValues, outputFormat } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { applyStep } from './apply.ts';
import { clusterOf } from './cluster.ts';
import { RECIPE_FLAGS } from './flags.ts';
import { LOADER } from './loader.ts';
import { warnOfUnlisted } from './unlisted.ts';

const FLAGS = {
  ...RECIPE_FLAGS,
  clean: {
    type: 'boolean',
    describe:
      'Also remove the managed block from the target file, unless the file would then fail its check. An adopted section loses only the markers.',
  },
  force: { type: 'boolean', describe: 'Remove files even if they were edited.' },
  'if-installed': { type: 'boolean', describe: 'Succeed if the recipe is not installed.' },
  now: {
    type: 'boolean',
    describe: 'Also reload the running agent, and wait until the change is in effect.',
  },
  'dry-run': { type: 'boolean', describe: 'Only show what would be removed.' },
} as const;

export const command = defineCommand({
  command: 'recipe remove <name>',
  offers: ['installed'],
  examples: [
    ['hosts', 'Remove the recipe from /etc/reeve'],
    ['-clean -now hosts', 'Also remove the managed block from /etc/hosts'],
    ['-dry-run hosts', 'Show what would be removed'],
  ],
  describe: [
    "Removes the files that 'reeve recipe add' wrote. If any of those files has been edited, nothing is removed unless you pass -force. The target file, such as /etc/hosts, is left unchanged. Use -clean to also remove the managed block from the target file.",
    'NAME is the name that the recipe was installed under.',
  ].join('\n\n'),
  builder: FLAGS,
  flagsAnywhere: true,
  handler: async ({ _: args, ...flags }, context) => {
    const { out } = context;
    const format = outputFormat(flags);
    const [name, ...more] = args;
    if (name === undefined)
      throw usageError("Give the name of an installed recipe; 'recipe list' shows the installed recipes.");
    if (more.length > 0) throw usageError('Too many arguments: give one name.');
    const directory = resolve(flags['config-dir']);
    const installed = readRecord(directory, name);
    if (installed === undefined) {
      if (!flags['if-installed']) throw notInstalled(directory, name);
      out.line(nothingRemoved(directory, name, format === 'json'));
      return EXIT.ok;
    }
    const report = await removeRecipe(directory, name, installed, flags, context);
    if (format === 'json') out.line(removalRecord(name, report, flags['dry-run']));
    else for (const line of removalLines(report, flags['dry-run'])) out.line(line);
    return EXIT.ok;
  },
});

type Flags = FlagValues<typeof FLAGS>;

interface RemovalReport {
  readonly plan: RemovalPlan;
  /** The file that the recipe managed, or an empty string. */
  readonly target: string;
  readonly remains: TargetState;
  /** True if `-clean` has removed the block or its markers from the target. */
  readonly cleaned: boolean;
  readonly isAdopted: boolean;
  /** The file from which an include that the recipe's script had added is removed. */
  readonly includer: string | undefined;
  /** The command with which `-now` has reloaded the agent. */
  readonly ran: string | undefined;
  /** The command that the operator must still run. */
  readonly next: string | undefined;
}

/** Removes the recipe, and applies `-clean` and `-now`. With `-dry-run`, only logs the warnings and returns the report. */
async function removeRecipe(
  directory: string,
  name: string,
  installed: Installed,
  flags: Flags,
  context: CommandContext,
): Promise<RemovalReport> {
  const step = nextStep(context.program, directory);
  const plan = planRemoval(directory, installed, step.isReload);
  const spec = specOf(directory, name);
  const target = spec?.target ?? installed.target;
  const before = targetState(target, spec?.block);
  if (!flags['dry-run'] && !flags.force) refuseEditedRemoval(plan);

  // Only an adopted section has `missing`, and its server lines stay even with -clean.
  const isAdopted = spec?.block?.missing !== undefined;
  const keepsList = before === 'whole-file' || (before === 'block' && (isAdopted || !flags.clean));
  // Nothing updates a list of servers that stays in the file, so warn about the members that it lacks now.
  if (spec !== undefined && keepsList) {
    const includesAbsent = true;
    const cluster = await clusterOf(directory, context, includesAbsent);
    await warnOfUnlisted(spec, cluster, context);
  }

  // Clean the target file before deleting the recipe's files, so that a failure leaves everything unchanged.
  const cleaned = flags.clean && (await cleanAndWarn(spec, target, flags['dry-run'], context));
  if (!flags['dry-run']) remove(plan);
  // The recipe's script restores its include until the recipe's files are removed.
  const includer = await takeOutInclude(target, flags['dry-run'], context);

  const isCarriedOut = flags.now && !flags['dry-run'];
  const ran = isCarriedOut ? await applyRemoval(plan.files, step, context) : undefined;
  // Until the reload, the agent may have restored the block.
  if (ran !== undefined && flags.clean) await clean(spec, context);
  const next = isCarriedOut ? undefined : commandAfter(plan.files, step);
  return { plan, target, remains: cleaned ? 'no-block' : before, cleaned, isAdopted, includer, ran, next };
}

/** Removes an include of the target that the recipe's script has added. Returns the file that had it. */
async function takeOutInclude(
  target: string,
  isDryRun: boolean,
  { env }: CommandContext,
): Promise<string | undefined> {
  const includer = includerOf(target);
  if (includer === undefined || isDryRun) return includer;
  return (await removeAddedInclude(target, includer, env['PATH'])) ? includer : undefined;
}

/** Removes the managed block, and warns of each listener in it. Returns true if the block was removed. */
async function cleanAndWarn(
  spec: RendererSpec | undefined,
  target: string,
  isDryRun: boolean,
  context: CommandContext,
): Promise<boolean> {
  const listeners = spec === undefined ? [] : await listenersIn(spec);
  const cleaned = !isDryRun && (await clean(spec, context));
  for (const address of listeners)
    warn(
      context,
      `-clean removes the listener on ${address} from ${target}.`,
      "Unless you add another, the port closes at the program's next reload or restart.",
    );
  return cleaned;
}

function removalRecord(
  name: string,
  { plan, target, remains, next }: RemovalReport,
  isDryRun: boolean,
): string {
  const removed = isDryRun ? [] : plan.files;
  return goJson({ name, changed: true, removed, target, remains, next: next ?? null });
}

function removalLines(report: RemovalReport, isDryRun: boolean): readonly string[] {
  const { plan, target, remains, cleaned, isAdopted, includer } = report;
  const heading = isDryRun ? 'Would remove' : 'Removed';
  const lines = [[heading, ...plan.files.map((path) => `  ${path}`)].join('\n')];
  if (isDryRun && plan.edited.length > 0)
    lines.push(`These files were edited, so removing them requires -force: ${plan.edited.join(', ')}`);
  if (includer !== undefined)
    lines.push(
      `${heading} the include that the recipe had added to ${includer}.`,
      "A running replica stays read-only until you run 'REPLICAOF NO ONE'.",
    );
  for (const path of plan.kept)
    lines.push(
      `${path} stays, because the agent needs it to release the duty. You can delete it afterwards.`,
    );
  lines.push(`\n${remainsText(remains, target, cleaned, isAdopted)}`);
  if (!isDryRun) lines.push(`\n${nextStepText(report)}`);
  return lines;
}

function nextStepText({ target, cleaned, isAdopted, ran, next }: RemovalReport): string {
  if (ran !== undefined) return `Ran: ${ran}`;
  if (next === undefined) return 'No running agent reads this directory: there is nothing else to do.';
  const back = cleaned && !isAdopted ? ', and restores the block within seconds' : '';
  const work = target === '' ? 'use the recipe' : 'update the file';
  return `Next: ${next}\n      (until then the agent continues to ${work}${back})`;
}

function notInstalled(directory: string, name: string): Error {
  const known = installedIn(directory).map((recipe) => recipe.name);
  const has = known.length === 0 ? 'no recipe is installed there' : `installed recipes: ${known.join(', ')}`;
  return failure(`${directory} has no recipe '${name}': ${has}. Use -config-dir for another directory.`);
}

function nothingRemoved(directory: string, name: string, isJson: boolean): string {
  return isJson
    ? goJson({ name, changed: false, removed: [], target: '', remains: 'no-file', next: null })
    : `${name} is not installed in ${directory}; nothing was removed.`;
}

async function clean(spec: RendererSpec | undefined, { env }: CommandContext): Promise<boolean> {
  if (spec?.block === undefined) return false;
  return await cleanBlock(spec.target, spec.block, env['PATH'], (opened) => refuseInvalid(spec, opened, env));
}

/**
 * Returns the command that applies the removal to a running agent and to systemd. Returns undefined if no command is
 * needed.
 */
function commandAfter(removed: readonly string[], { command, isReload }: NextStep): string | undefined {
  const parts = [
    ...(removed.some(isUnitFile) ? ['systemctl daemon-reload'] : []),
    ...(isReload ? [command] : []),
  ];
  return parts.length === 0 ? undefined : parts.join(' && ');
}

function isUnitFile(path: string): boolean {
  return path.startsWith('/etc/systemd/');
}

/** Returns the command that has reloaded the agent, or undefined if no agent is running. */
async function applyRemoval(
  removed: readonly string[],
  step: NextStep,
  context: CommandContext,
): Promise<string | undefined> {
  if (removed.some(isUnitFile) && hasServiceUnit()) await systemctl(['daemon-reload']);
  return step.isReload ? (await applyStep(step, context)).command : undefined;
}

function specOf(directory: string, name: string): RendererSpec | undefined {
  const path = join(directory, `${name}.json`);
  if (!existsSync(path)) return undefined;
  try {
    return LOADER.renderer(JSON.parse(textOfFile(readFileSync(path))) as JsonObject, name);
  } catch {
    // There is no managed block to find. Either the recipe is a handler, or a manual edit has made the recipe's
    // configuration invalid.
    return undefined;
  }
}

function remainsText(remains: TargetState, target: string, cleaned: boolean, isAdopted: boolean): string {
  if (isAdopted && cleaned) return `The markers were removed from ${target}; the servers stay.`;
  if (isAdopted && remains === 'block')
    return `${target} is unchanged; -clean removes only the markers, and the servers stay.`;
  switch (remains) {
    case 'no-file':
      return target === '' ? 'The recipe did not manage a file.' : `${target} does not exist.`;
    case 'no-block':
      return cleaned
        ? `The block was removed from ${target}; the other lines of the file are unchanged.`
        : `${target} contains no block from this recipe.`;
    case 'block':
      return `${target} is unchanged and still contains the block; -clean removes the block.`;
    case 'damaged':
      return `${target} is unchanged: it cannot be read, or its block markers are damaged. Fix the file manually.`;
    case 'whole-file':
      return `${target} is unchanged. The recipe generated the whole file. Delete the file when it is no longer used.`;
  }
}
