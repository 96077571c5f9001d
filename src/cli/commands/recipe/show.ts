import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { recipeText } from '../../../recipes/files.ts';
import { findRecipe } from '../../../recipes/find.ts';
import type { Recipe } from '../../../recipes/recipe.ts';
import { defineCommand, EXIT, usageError } from '../../command.ts';
import { recipeDirectory } from '../../entry.ts';
import { FORMAT_FLAGS, outputFormat } from '../../flags.ts';
import { goJson, type Json } from '../../format.ts';
import { nextColumnAt, tableLines } from '../../layout.ts';
import { cells, fill } from '../../style.ts';
import { reflowed } from './reflow.ts';

const MARGIN = '  ';

export const command = defineCommand({
  command: 'recipe show <recipe>',
  offers: ['recipes'],
  examples: [
    ['hosts', "Show the recipe's guarantees, options and files"],
    ['-config hosts', 'Also show the configuration that the recipe would add'],
  ],
  describe:
    "Describes a recipe. Give a name from 'recipe list', or the directory of your own recipe, such as ./mine.",
  builder: {
    config: {
      type: 'boolean',
      describe: 'Also show the files of the recipe: the template and the configuration.',
    },
    ...FORMAT_FLAGS,
  },
  flagsAnywhere: true,
  handler: async ({ _: args, ...flags }, { out, program, screen }) => {
    const format = outputFormat(flags);
    const [name, ...more] = args;
    if (name === undefined)
      throw usageError("Give the name of a recipe; 'recipe list' shows the available recipes.");
    if (more.length > 0) throw usageError('Too many arguments: give the name of one recipe.');
    const recipe = findRecipe(recipeDirectory(), name);
    if (format === 'json') {
      out.line(goJson(record(recipe)));
      return EXIT.ok;
    }
    const width = screen.interactive ? screen.size().columns : undefined;
    out.line(shown(recipe, `${program} recipe add ${name}`, width).join('\n'));
    if (flags.config) out.line(filesText(recipe));
    return EXIT.ok;
  },
});

/** Formats a recipe's description. `width` is the terminal width, or undefined if there is no terminal. */
export function shown(recipe: Recipe, install: string, width: number | undefined): readonly string[] {
  const readme = join(recipe.folder, 'README.md');
  const intro = existsSync(readme)
    ? recipeText(recipe, 'README.md').trimEnd()
    : `# ${recipe.name}\n\n${recipe.summary}`;
  const broken = (text: string): string => (width === undefined ? text : reflowed(text, width));
  const { statuses, why } = recipe.lists;
  const required = [...recipe.options].filter(([, option]) => option.default === undefined);
  const nobody = recipe.duty === undefined ? 'events as they arrive' : 'no members';
  const files = ['recipe.json', ...recipe.files.values()].map((file) => join(recipe.folder, file));
  return [
    broken(intro),
    '',
    broken(`Lists: ${statuses.join(', ') || nobody}. ${why}`),
    '',
    ...(recipe.options.size === 0 ? [] : ['Options:', '', optionsText(recipe, width), '']),
    broken(`Files: ${files.join(', ')}`),
    `Install: ${[install, ...required.map(([name]) => optionText(name))].join(' ')}`,
  ];
}

function defaultText(preset: string | undefined): string {
  if (preset === undefined) return '(required)';
  return preset === '' ? '(none)' : preset;
}

/** Formats the options as a table. On a narrow terminal, each default moves below its description. */
function optionsText({ options }: Recipe, width: number | undefined): string {
  const rows = [...options].map(([name, { what, default: preset }]) => ({
    option: optionText(name),
    preset: defaultText(preset),
    what,
  }));
  const table = tableLines([
    ['OPTION', 'DEFAULT', 'DESCRIPTION'],
    ...rows.map(({ option, preset, what }) => [option, preset, what]),
  ]).map((line) => MARGIN + line);
  if (width === undefined || table.every((line) => cells(line) <= width)) return table.join('\n');
  const column = nextColumnAt(rows.map(({ option }) => [option]));
  const indent = MARGIN + ' '.repeat(column);
  const beside = (text: string): string =>
    reflowed(text, width - indent.length).replaceAll('\n', `\n${indent}`);
  return rows
    .map(({ option, preset, what }) => {
      const head = MARGIN + fill(option, column);
      const below = /^\((required|none)\)$/.test(preset) ? preset : `Default: ${preset}`;
      return `${head}${beside(what)}\n${indent}${beside(below)}`;
    })
    .join('\n');
}

function optionText(name: string): string {
  return name === 'target' ? '-target=PATH' : `-set ${name}=…`;
}

function filesText(recipe: Recipe): string {
  const config = {
    ...(recipe.renderer && { renderer: recipe.renderer }),
    ...(recipe.handler && { handler: recipe.handler }),
    ...(recipe.duty && { duty: recipe.duty }),
    ...recipe.additions,
  };
  const files = [...recipe.files.values()].map(
    (file) => `\n--- ${file}\n${recipeText(recipe, file).trimEnd()}`,
  );
  return [
    ...files,
    `\n--- configuration, where $option is replaced by the value of that option\n${JSON.stringify(config, null, 2)}`,
  ].join('\n');
}

function record(recipe: Recipe): Json {
  return {
    name: recipe.name,
    summary: recipe.summary,
    lists: recipe.lists,
    options: Object.fromEntries(
      [...recipe.options].map(([name, { what, grammar, default: preset }]) => [
        name,
        { what, grammar, default: preset ?? null },
      ]),
    ),
    files: [...recipe.files.values()],
    folder: recipe.folder,
    writable: recipe.writable,
    checker:
      recipe.checker === undefined ? null : { argv: recipe.checker.argv, package: recipe.checker.package },
    notes: recipe.notes.map(({ text }) => text),
  };
}
