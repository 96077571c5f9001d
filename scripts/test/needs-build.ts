import { relative, resolve } from 'node:path';
import { ROOT } from '../lib/project.ts';

/** These suites and projects run only the sources. `test/tidy/needs-build.test.ts` keeps that true. */
const SOURCES_ONLY =
  /^test\/(?:unit|property|vectors|sim|contract|tidy)(?:\/|$)|^--project=(?:fast|mocking|heavy|sampled|simulated)$/;
const TAKES_VALUE = /^(?:-t|--testNamePattern|--reporter|--bail)$/;

/** False if these arguments of vitest select only tests that do not use dist/. */
export function needsBuild(args: readonly string[]): boolean {
  const selectors = args
    .filter(
      (word, at) =>
        word.startsWith('--project') || !(word.startsWith('-') || TAKES_VALUE.test(args[at - 1] ?? '')),
    )
    .map((word) => relative(ROOT, resolve(ROOT, word)));
  return selectors.length === 0 || !selectors.every((word) => SOURCES_ONLY.test(word));
}
