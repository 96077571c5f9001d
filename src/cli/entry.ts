import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { embeddedFiles, type Files, isSingleExecutable, unpackedRecipes } from './embedded-assets.ts';

/**
 * Finds what belongs to the program: in the folders of the package, or in the program itself where that is one file. This file
 * lies two folders deep in the sources, and so does every bundle. Bundling moves code, so nothing else may use `import.meta.url`.
 */
function packageDirectory(path: string): string {
  return fileURLToPath(new URL(`../../${path}`, import.meta.url));
}

/** Where the recipes of the package are. */
export function recipeDirectory(): string {
  return isSingleExecutable() ? unpackedRecipes() : packageDirectory('handlers-examples/');
}

/** The page that the HTTP server shows, as the build has written it; an installation may have none. */
export function pageFiles(): Files {
  if (isSingleExecutable()) return embeddedFiles('page');
  const folder = packageDirectory('dist/page/');
  try {
    const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((each) =>
      each.isFile(),
    );
    const paths = files.map((file) => join(file.parentPath, file.name));
    return new Map(paths.map((path) => [relative(folder, path), readFileSync(path)]));
  } catch {
    return new Map();
  }
}
