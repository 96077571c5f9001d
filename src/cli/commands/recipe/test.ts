import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { plural, shellWord } from '../../../base/text.ts';
import { findRecipe, isFolder, recipeNames } from '../../../recipes/find.ts';
import { isOutdated } from '../../../recipes/install.ts';
import { installedPath } from '../../../recipes/options.ts';
import type { JsonObject } from '../../../recipes/recipe.ts';
import { editedFiles, type Installed, installedIn } from '../../../recipes/record.ts';
import {
  type TestReport,
  type TestRequest,
  testInstalled,
  testOutdated,
  testRecipe,
} from '../../../recipes/test-recipe.ts';
import { textOfDataFile } from '../../../system/files/utf8.ts';
import { type CommandContext, defineCommand, EXIT, usageError } from '../../command.ts';
import { recipeDirectory } from '../../entry.ts';
import { outputFormat } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { palette } from '../../style.ts';
import { RECIPE_FLAGS } from './flags.ts';
import { LOADER } from './loader.ts';
import { reflowed } from './reflow.ts';

const MARGIN = '      ';

export const command = defineCommand({
  command: 'recipe test [recipe..]',
  offers: ['recipes'],
  examples: [
    ['', 'Test all recipes and their installed copies'],
    ['hosts', 'Test one recipe and its installed copies'],
    ['-verbose haproxy', 'Show every fixture and what it tests'],
    ['./mine -update', 'Regenerate the expected files of your own recipe'],
  ],
  describe: [
    'Tests recipes against their fixtures. A fixture consists of a member list and the output file that is expected for that list. The template is rendered with each member list, and the result is compared with the expected file. If the program that reads the file (such as HAProxy) is installed, that program also validates the output.',
    'An installed recipe is tested with the options that it was installed with, and with any edits that you have made. The template must render, the program that reads the file must accept the output, and the output must not list members that the recipe excludes. An outdated copy that you have not edited passes, and the test shows how to update it. Exits 1 if any test fails. Nothing is written outside a temporary directory.',
  ].join('\n\n'),
  builder: {
    ...RECIPE_FLAGS,
    verbose: {
      type: 'boolean',
      describe: 'List every fixture, and show how your edits to an installed recipe change its output.',
    },
    update: {
      type: 'boolean',
      describe: 'Regenerate the expected output files. Give the recipe as a directory.',
    },
  },
  flagsAnywhere: true,
  handler: async ({ _: args, ...flags }, context) => {
    const format = outputFormat(flags);
    if (flags.update && (args.length === 0 || !args.every(isFolder))) {
      throw usageError('-update requires the directory of a recipe, such as ./mine.');
    }
    const reports = await tests(args, resolve(flags['config-dir']), flags.update, context);
    if (format === 'json') context.out.line(goJson({ recipes: reports.map(record) }));
    else for (const report of reports) show(report, flags.verbose, context);
    const failed = reports.filter(({ ok }) => !ok).length;
    if (format !== 'json') {
      context.out.line(
        failed === 0 ? `\n${reports.length} tested, all good.` : `\n${failed} of ${reports.length} failed.`,
      );
    }
    return failed === 0 ? EXIT.ok : EXIT.error;
  },
});

async function tests(
  words: readonly string[],
  directory: string,
  update: boolean,
  { env, program }: CommandContext,
): Promise<readonly TestReport[]> {
  const installed = installedIn(directory);
  const reports: TestReport[] = [];
  const recipes = (words.length === 0 ? recipeNames(recipeDirectory()) : words)
    .filter((word) => !installed.some(({ name, recipe }) => name === word && recipe !== word))
    .map((word) => ({ recipe: findRecipe(recipeDirectory(), word), isOwn: isFolder(word) }));
  const base = { load: LOADER, path: env['PATH'] };
  for (const recipe of recipes) reports.push(await testRecipe({ ...base, ...recipe, update }));
  const named = (copy: Installed): boolean =>
    words.length === 0 || words.includes(copy.name) || words.includes(copy.recipe);
  for (const copy of installed.filter(named)) reports.push(await testCopy(copy, directory, base, program));
  return reports;
}

/**
 * Tests an installed copy of a recipe. An unreadable copy is reported as failed, so that the other copies are still
 * tested.
 */
async function testCopy(
  copy: Installed,
  directory: string,
  base: Pick<TestRequest, 'load' | 'path'>,
  program: string,
): Promise<TestReport> {
  try {
    const recipe = findRecipe(recipeDirectory(), copy.recipe);
    const template = recipe.files.get('template');
    const files = {
      fragment: readCopy(join(directory, `${copy.name}.json`), (text) => JSON.parse(text) as JsonObject),
      template:
        template === undefined ? '' : readCopy(installedPath(directory, copy.name, template), (text) => text),
    };
    const request = { ...base, recipe };
    const installed = { ...copy, ...files, directory };
    if (!isOutdated(recipe, copy, directory)) return await testInstalled(request, installed);
    const isEdited = editedFiles(copy).length > 0;
    const report = await (isEdited ? testInstalled : testOutdated)(request, installed);
    const words = [
      copy.recipe,
      ...(copy.name === recipe.name ? [] : [`-name=${copy.name}`]),
      `-config-dir=${directory}`,
      ...(isEdited ? ['-force'] : []),
    ];
    return { ...report, update: `${program} recipe add ${words.map(shellWord).join(' ')}` };
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const problem = { fixture: 'files', what: 'the installed files are readable', problems: [error.message] };
    const checker = { status: 'none', text: 'there is nothing to check' } as const;
    return {
      name: copy.name,
      installed: copy.recipe,
      ok: false,
      fixtures: [problem],
      checker,
      lacks: [],
      differences: [],
    };
  }
}

function readCopy<T>(path: string, parse: (text: string) => T): T {
  try {
    return parse(textOfDataFile(readFileSync(path)));
  } catch (error) {
    const again = "run 'recipe add' to restore the file";
    throw new CodedError('ERR_RECIPE', `${path}: ${messageOf(error)}; ${again}`, { cause: error });
  }
}

function show(report: TestReport, verbose: boolean, { out, screen }: CommandContext): void {
  const paint = palette(screen.colours);
  const { checker, fixtures } = report;
  const name =
    report.installed === undefined ? report.name : `${report.name} (installed, from ${report.installed})`;
  const mark = report.ok ? paint.green('ok  ') : paint.red('FAIL');
  const skipped = checker.status === 'skipped';
  const words = {
    accepted: checker.text,
    refused: checker.text,
    none: `no checker: ${checker.text}`,
    skipped: 'checker SKIPPED',
  };
  const line = `${name}: ${plural(fixtures.length, 'fixture')}, ${words[checker.status]}`;
  const body = screen.interactive ? reflowed(line, screen.size().columns - MARGIN.length) : line;
  const rest = body.slice(name.length).replaceAll('\n', `\n${MARGIN}`);
  out.line(`${mark}  ${paint.bold(body.slice(0, name.length))}${rest}`);
  for (const { fixture, what, problems } of fixtures) {
    if (verbose || problems.length > 0)
      out.line(`      ${problems.length === 0 ? 'ok  ' : paint.red('FAIL')}  ${fixture}: ${what}`);
    for (const problem of problems) out.line(problem.replace(/^/gm, '            '));
  }
  if (report.lacks.length > 0) out.line(`      missing fixtures: ${report.lacks.join(', ')}`);
  if (report.differences.length > 0) {
    out.line(
      `      ${report.differences.length} of the fixtures render differently from the shipped recipe${verbose ? ':' : ' (-verbose shows the differences)'}`,
    );
    if (verbose) for (const diff of report.differences) out.line(diff.replace(/^/gm, '      '));
  }
  if (report.update !== undefined) out.line(updateText(report, verbose).replace(/^/gm, MARGIN));
  if (skipped)
    out.error(`${paint.yellow('SKIPPED')}: the checker of ${report.name} was not run: ${checker.text}`);
}

function updateText({ update = '', fixedByUpdate = [] }: TestReport, verbose: boolean): string {
  const names = fixedByUpdate.map(({ fixture }) => fixture).join(', ');
  return [
    'An older version of the recipe installed this copy. To update the copy and keep its options, run:',
    `  ${update}`,
    ...(update.endsWith(' -force')
      ? ['The update replaces the files that you edited, and saves each edited file as FILE.old.']
      : []),
    ...(names === '' ? [] : [`The update fixes these fixtures: ${names}`]),
    ...(verbose ? fixedByUpdate : []).flatMap(({ fixture, problems }) =>
      problems.map((problem) => `  ${fixture}: ${problem}`),
    ),
  ].join('\n');
}

function record(report: TestReport): Json {
  const { name, installed, ok, fixtures, checker, lacks, differences, update, fixedByUpdate = [] } = report;
  return {
    name,
    installed: installed ?? null,
    ok,
    fixtures: fixtures.map(({ fixture, what, problems }) => ({ fixture, what, problems })),
    checker,
    lacks,
    differences,
    update: update ?? null,
    fixed_by_update: fixedByUpdate.map(({ fixture, what, problems }) => ({ fixture, what, problems })),
  };
}
