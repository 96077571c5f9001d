import { readFileSync } from 'node:fs';
import { tryOr } from '../../src/base/try-or.ts';

/** Returns the text of a file, which is empty while the file does not exist. */
export function textOf(path: string): string {
  return tryOr(() => readFileSync(path, 'utf8'), '');
}
