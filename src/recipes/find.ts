import { existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { CodedError } from '../base/errors.ts';
import { nearest } from '../base/suggest.ts';
import { RECIPE_FILE, type Recipe, readRecipe } from './recipe.ts';

/**
 * The sorted names of the recipes in a directory.
 * @throws CodedError `ERR_RECIPE_UNKNOWN` if the directory is missing
 */
export function recipeNames(directory: string): readonly string[] {
  if (!existsSync(directory)) {
    throw new CodedError(
      'ERR_RECIPE_UNKNOWN',
      `the recipes are missing from ${directory}; install the whole reeve package, not only its dist folder`,
    );
  }
  return readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && existsSync(join(directory, entry.name, RECIPE_FILE)))
    .map(({ name }) => name)
    .sort();
}

/** True if `word` is the path of a recipe's folder, such as `./mine`, rather than the name of a recipe. */
export function isFolder(word: string): boolean {
  return word.includes('/') || word === '.' || word === '..';
}

/**
 * Finds a recipe by its name in `directory`, or by the path of its folder.
 * @throws CodedError `ERR_RECIPE_UNKNOWN`, or `ERR_RECIPE` if the recipe cannot be read
 */
export function findRecipe(directory: string, word: string): Recipe {
  if (isFolder(word)) {
    const folder = resolve(word);
    if (existsSync(join(folder, RECIPE_FILE))) return readRecipe(folder);
    throw new CodedError('ERR_RECIPE_UNKNOWN', `${folder} is not a recipe: it has no ${RECIPE_FILE}`);
  }
  const names = recipeNames(directory);
  if (names.includes(word)) return readRecipe(join(directory, word));
  const guess = nearest(word, names);
  const hint = guess === undefined ? `there are ${names.join(', ')}` : `did you mean '${guess}'?`;
  throw new CodedError('ERR_RECIPE_UNKNOWN', `no recipe is called '${word}'; ${hint}`);
}
