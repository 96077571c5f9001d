import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { findProgram } from '../../../recipes/checker.ts';
import { type InstallPlan, install, planInstall, refuseEdited } from '../../../recipes/install.ts';
import type { Choice } from '../../../recipes/options.ts';
import { findRecipe, isFolder, type Recipe } from '../../../recipes/recipe.ts';
import { type Installed, readRecord } from '../../../recipes/record.ts';
import { tryOut } from '../../../recipes/test-recipe.ts';
import {
  type CommandContext,
  defineCommand,
  EXIT,
  failure,
  readPairs,
  readTags,
  usageError,
} from '../../command.ts';
import { recipeDirectory } from '../../entry.ts';
import { type FlagValues, outputFormat } from '../../flags.ts';
import { type AddReport, addRecord, addText, doneText, nextLines, planText } from './add-text.ts';
import { isUnits, type NextStep, nextStep } from './agents.ts';
import { RECIPE_FLAGS } from './flags.ts';
import { LOADER, refuseBadConfig } from './loader.ts';

const FLAGS = {
  ...RECIPE_FLAGS,
  target: {
    type: 'string',
    value: 'path',
    offer: 'files',
    describe: 'The file to keep; each recipe has a usual one.',
  },
  tag: {
    type: 'array',
    value: 'key=value',
    describe:
      'List members with this tag only, instead of those the recipe lists; the value is a regular expression of the whole value. Can be given several times.',
  },
  set: {
    type: 'array',
    value: 'option=value',
    describe: "Set an option of the recipe; 'recipe show NAME' has them.",
  },
  name: {
    type: 'string',
    value: 'name',
    describe: 'Install it under this name. Default: that of the recipe.',
  },
  systemd: {
    type: 'boolean',
    describe:
      'Also write the drop-in that lets the agent of packaging/reeve.service, which is sandboxed, write the file. Default: true where that unit is installed and reads -config-dir.',
  },
  force: { type: 'boolean', describe: 'Write over files that somebody edited; they are kept as FILE.old.' },
  now: {
    type: 'boolean',
    describe: 'Also run the command that is left to do, which starts the service or lets it see the change.',
  },
  'dry-run': { type: 'boolean', describe: 'Only show what would be written.' },
} as const;

/** Where an administrator's additions to the unit of packaging/ belong. */
const DROP_INS = '/etc/systemd/system/reeve.service.d';

/** What that unit lets its agent write by itself. */
const UNIT_DIRECTORIES = ['/etc/reeve', '/var/lib/reeve', '/run/reeve'];

/** `recipe add`: from nothing to a file that follows the cluster. */
export const command = defineCommand({
  command: 'recipe add <recipe>',
  offers: ['recipes'],
  examples: [
    ['hosts', 'Keep /etc/hosts, with the configuration in /etc/reeve'],
    ['haproxy -tag role=app -set port=8080', 'Another role, another port'],
    ['hosts -config-dir ./conf -target ./hosts', 'Somewhere else, to try it'],
    ['-now hosts', 'Also start the service, or let it see the change'],
    ['-dry-run hosts', 'What it would write'],
  ],
  describe: [
    'Writes the template and the configuration of a recipe into the configuration directory of the agent, and says the one command that is left to do. What it writes is yours to edit: it is never written over without -force.',
    "The outcome is checked by the agent's own reader first; where an agent would not start with it, nothing is written. Needs no agent and no network.",
  ].join('\n\n'),
  builder: FLAGS,
  flagsAnywhere: true,
  handler: async ({ _: args, ...flags }, context, given) => {
    const format = outputFormat(flags);
    const [word, ...more] = args;
    if (word === undefined) throw usageError("Give the name of a recipe; 'recipe list' has them.");
    if (more.length > 0)
      throw usageError(`Too many arguments: '${more[0]}'. Options of the recipe go with -set.`);
    const recipe = findRecipe(recipeDirectory(), word);
    const name = flags.name === '' ? recipe.name : flags.name;
    const source = isFolder(word) ? recipe.folder : recipe.name;
    const directory = resolve(flags['config-dir']);
    const known = recordOf(directory, name, flags.force);
    const choice = mergedChoice(known?.recipe === source ? known.choice : undefined, choiceOf(flags));
    const request = { recipe, source, name, directory, choice };
    const first = planInstall(request);
    const dropIn = dropInOf(recipe, first);
    const asked = given.some((flag) => flag.name === 'systemd') ? flags.systemd : isUnits(directory);
    const withDropIn = dropIn !== undefined && (asked || known?.files.has(dropIn.path) === true);
    const plan = withDropIn ? planInstall({ ...request, extra: [dropIn] }) : first;
    await refuseUnusable(recipe, plan, choice, context);
    if (!flags['dry-run'] && !flags.force) refuseEdited(plan);
    const written = flags['dry-run'] ? [] : install(plan);
    const isSandboxed = withDropIn || isUnits(directory);
    const report: AddReport = {
      plan,
      choice,
      written,
      missing: missingRequirements(plan, isSandboxed, context),
      isSandboxed,
      sandbox: withDropIn || !isUnits(directory) ? undefined : dropIn?.line,
      next: nextStep(context.program, directory, withDropIn ? dropIn : undefined),
    };
    const isCarriedOut = flags.now && !flags['dry-run'];
    const { out } = context;
    if (format === 'json') out.line(addRecord(report));
    else if (flags['dry-run']) out.line(planText(plan));
    else out.line([addText(report), ...(isCarriedOut ? [] : nextLines(report, context.program))].join('\n'));
    if (isCarriedOut) {
      execute(report.next);
      if (format !== 'json') out.line(doneText(report, context.program));
      if (report.missing.length > 0)
        throw failure(`${name} does not work yet: ${report.missing.join('; ')}.`);
    }
    return EXIT.ok;
  },
});

/** Runs the command that is left to do. An agent without a service would stay in the foreground. */
function execute({ command, isReload }: NextStep): void {
  if (!isReload && !command.startsWith('systemctl ')) {
    throw failure(
      `-now starts the service, and there is none on this host. Start an agent yourself: ${command}`,
    );
  }
  const { status } = spawnSync('sh', ['-c', command], { stdio: ['ignore', 'inherit', 'inherit'] });
  if (status !== 0) throw failure(`${command} failed; its messages are above.`);
}

type Flags = FlagValues<typeof FLAGS>;

function choiceOf(flags: Flags): Choice {
  const values = readPairs(flags.set, (word) =>
    usageError(`-set ${word}: write it as option=value, such as -set port=8080.`),
  );
  if (flags.target !== '') values.set('target', flags.target);
  return { values, tags: flags.tag.length === 0 ? undefined : readTags(flags.tag) };
}

/** What is installed under the name. With `-force` a record that cannot be read counts as nothing. */
function recordOf(directory: string, name: string, force: boolean): Installed | undefined {
  try {
    return readRecord(directory, name);
  } catch (error) {
    if (!force) throw error;
    return undefined;
  }
}

/** The new choice over the one before: what is not given again stays. */
function mergedChoice(before: Choice | undefined, { values, tags }: Choice): Choice {
  return { values: new Map([...(before?.values ?? []), ...values]), tags: tags ?? before?.tags };
}

/** Tries the configuration and the template before anything is written. */
async function refuseUnusable(
  recipe: Recipe,
  plan: InstallPlan,
  choice: Choice,
  { env }: CommandContext,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'reeve-recipe-'));
  try {
    const draft = join(folder, `${plan.name}.json`);
    const bytes = plan.files.find(({ path }) => path === plan.fragmentPath)?.bytes ?? Buffer.alloc(0);
    writeFileSync(draft, bytes);
    await refuseBadConfig(plan, draft, env);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  // With the recipe's own tags, because its fixtures do not have those of this cluster.
  if (recipe.renderer !== undefined) {
    tryOut({ recipe, load: LOADER, path: env['PATH'] }, { values: choice.values, tags: undefined });
  }
}

/** What lets a sandboxed agent write the target. One that is not there yet must not keep the agent from starting. */
function dropInOf(recipe: Recipe, { name, target }: InstallPlan) {
  if (recipe.writable === 'nothing' || target === '') return undefined;
  const opened = recipe.writable === 'file' ? target : dirname(target);
  if (UNIT_DIRECTORIES.some((open) => `${opened}/`.startsWith(`${open}/`))) return undefined;
  const line = `ReadWritePaths=${systemdWord(`-${opened}`)}`;
  const text = `# The recipe ${recipe.name} keeps ${target}.\n[Service]\n${line}\n`;
  return { path: join(DROP_INS, `${name}.conf`), what: 'drop-in', text, line, opened };
}

/** A word as systemd reads it in a list: `%` begins a specifier, and quotes protect blanks. */
function systemdWord(word: string): string {
  const text = word.replaceAll('%', '%%');
  return /^[\w./%@:+-]+$/.test(text) ? text : `"${text.replaceAll(/["\\]/g, '\\$&')}"`;
}

/** Programs that the renderer's check and reload start, and the directory of the file, or the file itself. */
function missingRequirements(
  plan: InstallPlan,
  isSandboxed: boolean,
  { env }: CommandContext,
): readonly string[] {
  const { recipe, fragment, name, directory, target } = plan;
  const folder = dirname(target);
  const places = target === '' || existsSync(folder) ? [] : [`the directory ${folder} does not exist`];
  if (isSandboxed && recipe.writable === 'file' && !existsSync(target)) {
    places.push(`the file ${target}, which a sandboxed agent cannot make (touch it)`);
  }
  if (recipe.renderer === undefined) return places;
  const { check, reload } = LOADER.renderer(fragment, name).commands;
  const [program] = check ?? [];
  // A script of the recipe runs the checker itself.
  const checker = program?.startsWith(`${directory}/`) === true ? recipe.checker?.argv[0] : program;
  const programs = [checker, reload?.[0]].filter((one) => one !== undefined);
  const missing = [...new Set(programs)]
    .filter((one) => !one.startsWith('/') && findProgram(one, env['PATH']) === undefined)
    .map((one) => (one === recipe.checker?.argv[0] ? `${one} (Debian: ${recipe.checker.package})` : one));
  return [...places, ...missing.map((one) => `${one} is not installed here`)];
}
