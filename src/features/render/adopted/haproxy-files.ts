import { readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** The files that these arguments load with `-f`. */
export function loadedFiles(argv: readonly string[], directory = '.'): readonly string[] {
  return argv
    .filter((_word, index) => argv[index - 1] === '-f')
    .flatMap((word) => filesAt(resolve(directory, word)));
}

function filesAt(path: string): readonly string[] {
  try {
    return readdirSync(path)
      .filter((name) => /^[^.].*\.cfg$/.test(name))
      .sort()
      .map((name) => join(path, name));
  } catch {
    return [path];
  }
}
