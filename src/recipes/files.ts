import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import { decodeKeepingLineEnds } from '../system/decode-text.ts';
import type { Recipe } from './recipe.ts';

/**
 * The bytes of a file of the recipe.
 *
 * @throws CodedError `ERR_RECIPE` if it is missing
 */
export function recipeFile({ name, folder }: Pick<Recipe, 'name' | 'folder'>, file: string): Buffer {
  try {
    return readFileSync(join(folder, file));
  } catch (error) {
    throw new CodedError('ERR_RECIPE', `recipe ${name}: ${messageOf(error)}`, { cause: error });
  }
}

/**
 * The text of a file of the recipe.
 *
 * @throws CodedError `ERR_RECIPE` when it is missing or is not text
 */
export function recipeText(recipe: Pick<Recipe, 'name' | 'folder'>, file: string): string {
  const bytes = recipeFile(recipe, file);
  try {
    return decodeKeepingLineEnds(bytes);
  } catch (error) {
    throw new CodedError('ERR_RECIPE', `${join(recipe.folder, file)}: ${messageOf(error)}`, { cause: error });
  }
}
