import { describe, expect, test } from 'vitest';
import { LOADER } from '../../../src/cli/commands/recipe/loader.ts';
import { recipeDirectory } from '../../../src/cli/entry.ts';
import { findProgram } from '../../../src/recipes/checker.ts';
import { findRecipe, recipeNames } from '../../../src/recipes/find.ts';
import { fragmentOf } from '../../../src/recipes/options.ts';
import { templateText } from '../../../src/recipes/run-fixture.ts';
import { testInstalled, testRecipe } from '../../../src/recipes/test-recipe.ts';

const names = recipeNames(recipeDirectory());
const path = process.env['PATH'];

/** The program that checks a recipe's files, if it has one and that is not here. */
function missingChecker(name: string): string | undefined {
  const { checker } = findRecipe(recipeDirectory(), name);
  const [program = ''] = checker?.argv ?? [];
  if (checker === undefined || findProgram(program, path) !== undefined) return undefined;
  return `${program} (on Debian: apt-get install --no-install-recommends ${checker.package})`;
}

describe('the recipes of the package', () => {
  test.each(names)(
    '%s renders every fixture as promised, and its program accepts each file',
    async (name) => {
      const report = await testRecipe({
        recipe: findRecipe(recipeDirectory(), name),
        load: LOADER,
        path,
      });
      const problems = report.fixtures.flatMap(({ fixture, problems }) =>
        problems.map((one) => `${fixture}: ${one}`),
      );
      expect(problems).toEqual([]);
      expect(report.ok).toBe(true);
    },
  );

  // Their files are pieces of an operator's own, so that options of a copy must fit what stands around them.
  test.each([
    ['haproxy', {}],
    ['second', {}],
    ['haproxy', { backend: 'app', mode: 'tcp', bind: ':8081' }],
  ])('haproxy installed as %s with %j is accepted by its program', async (name, options) => {
    const recipe = findRecipe(recipeDirectory(), 'haproxy');
    const choice = { values: new Map(Object.entries(options)), tags: undefined };
    const fragment = fragmentOf({ recipe, name, directory: '/etc/reeve', choice });
    const record = { name, recipe: recipe.name, choice, target: '', files: new Map<string, string>() };
    const copy = { ...record, directory: '/etc/reeve', fragment, template: templateText(recipe) };
    const report = await testInstalled({ recipe, load: LOADER, path }, copy);
    expect(report.fixtures.flatMap(({ problems }) => problems)).toEqual([]);
  });
});

describe('the programs that check them', () => {
  test.each(names.map((name) => [name, missingChecker(name)] as const))('%s', (name, missing) => {
    if (missing === undefined) return;
    process.stdout.write(
      `     SKIPPED  files of the recipe ${name} were not checked: there is no ${missing}\n`,
    );
    expect(process.env['REEVE_REQUIRE_INTEROP'] === '1' ? `missing: ${missing}` : '').toBe('');
  });
});
