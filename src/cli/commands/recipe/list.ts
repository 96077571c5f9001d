import { resolve } from 'node:path';
import { findRecipe, recipeNames } from '../../../recipes/find.ts';
import { isOutdated } from '../../../recipes/install.ts';
import { editedFiles, installedIn } from '../../../recipes/record.ts';
import { defineCommand, EXIT } from '../../command.ts';
import { recipeDirectory } from '../../entry.ts';
import { outputFormat } from '../../flags.ts';
import { goJson } from '../../format.ts';
import { tableLines } from '../../layout.ts';
import { RECIPE_FLAGS } from './flags.ts';

export const command = defineCommand({
  command: 'recipe list',
  examples: [
    ['', 'List the available recipes and the recipes installed in /etc/reeve'],
    ['--json', 'Print the list as JSON'],
  ],
  describe:
    'Lists available and installed recipes. A recipe keeps one program in sync with cluster membership. A recipe consists of a template, a configuration, and tests for both. See docs/recipes.md. No running agent or network is required.',
  stray: ([name = ''], program) => `'${program} recipe show ${name}' describes a recipe`,
  builder: RECIPE_FLAGS,
  flagsAnywhere: true,
  handler: async (flags, { out, program }) => {
    const format = outputFormat(flags);
    const directory = resolve(flags['config-dir']);
    const installed = installedIn(directory);
    const recipes = recipeNames(recipeDirectory()).map((name) => findRecipe(recipeDirectory(), name));
    const rows = recipes.map((recipe) => {
      const copies = installed.filter((copy) => copy.recipe === recipe.name);
      return {
        name: recipe.name,
        what: recipe.summary,
        lists: recipe.lists.statuses,
        installed: copies.map((copy) => ({
          name: copy.name,
          target: copy.target,
          edited: editedFiles(copy).length > 0,
          outdated: isOutdated(recipe, copy, directory),
        })),
      };
    });
    // Installed copies of the user's own recipes.
    const own = installed.filter(({ recipe }) => !recipes.some(({ name }) => name === recipe));
    if (format === 'json') {
      const more = own.map(({ name, recipe, target }) => ({ name, recipe, target }));
      out.line(goJson({ recipes: rows, others: more }));
      return EXIT.ok;
    }
    // To make the table fit a terminal, omit each recipe's member selection. `recipe show` prints that selection.
    const cells = rows.map(({ name, what, installed: copies }) => [
      name,
      what,
      copies.map(copyText).join(', ') || '-',
    ]);
    out.line(tableLines([['NAME', 'DESCRIPTION', 'INSTALLED'], ...cells]).join('\n'));
    for (const { name, recipe } of own) out.line(`\nAlso installed: ${name}, from ${recipe}`);
    out.line(
      `\n'${program} recipe show NAME' describes a recipe, '${program} recipe add NAME' installs a recipe.`,
    );
    return EXIT.ok;
  },
});

function copyText(copy: {
  readonly name: string;
  readonly edited: boolean;
  readonly outdated: boolean;
}): string {
  const words = [
    ...(copy.edited ? ['edited'] : []),
    ...(copy.outdated ? ['outdated: run recipe add to update'] : []),
  ];
  return words.length === 0 ? copy.name : `${copy.name} (${words.join(', ')})`;
}
