import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import { verbatimText } from '../system/files/utf8.ts';
import type { Recipe } from './recipe.ts';

/**
 * Reads one of the recipe's files as bytes.
 * @throws CodedError `ERR_RECIPE` if the file is missing
 */
export function recipeFile({ name, folder }: Pick<Recipe, 'name' | 'folder'>, file: string): Buffer {
  try {
    return readFileSync(join(folder, file));
  } catch (error) {
    throw new CodedError('ERR_RECIPE', `recipe ${name}: ${messageOf(error)}`, { cause: error });
  }
}

/**
 * Reads one of the recipe's files as text.
 * @throws CodedError `ERR_RECIPE` if the file is missing or is not text
 */
export function recipeText(recipe: Pick<Recipe, 'name' | 'folder'>, file: string): string {
  const bytes = recipeFile(recipe, file);
  try {
    return verbatimText(bytes);
  } catch (error) {
    throw new CodedError('ERR_RECIPE', `${join(recipe.folder, file)}: ${messageOf(error)}`, { cause: error });
  }
}
