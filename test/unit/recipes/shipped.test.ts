import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { recipeDirectory } from '../../../src/cli/entry.ts';
import { findRecipe, recipeNames } from '../../../src/recipes/find.ts';

/** Every folder here is a recipe, but these. */
const OTHERS = ['scripts', 'shell', 'python', 'typescript'];

const names = recipeNames(recipeDirectory());

describe('the recipes of the package', () => {
  test('are all folders but the scripts', () => {
    const folders = readdirSync(recipeDirectory(), { withFileTypes: true })
      .filter((entry) => entry.isDirectory() && !OTHERS.includes(entry.name))
      .map((entry) => entry.name);
    expect([...names].sort()).toEqual(folders.sort());
  });

  test.each(names)('%s does not need its program to run before it has a file', (name) => {
    const presets = [...findRecipe(recipeDirectory(), name).options.values()].map((option) => option.default);
    // `systemctl reload` of a unit that does not run fails, and the file would be taken back.
    expect(presets).not.toContainEqual(expect.stringMatching(/^systemctl reload /));
  });

  test.each(names)('%s has a README that shows how to install it', (name) => {
    const { folder, summary } = findRecipe(recipeDirectory(), name);
    expect(readdirSync(folder)).toContain('README.md');
    const page = readFileSync(join(folder, 'README.md'), 'utf8');
    expect(page).toContain(`reeve recipe add ${name}`);
    expect(page).toContain('**Supported versions:**');
    expect(summary.length).toBeLessThanOrEqual(60);
  });
});
