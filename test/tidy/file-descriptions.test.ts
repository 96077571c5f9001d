import { expect, it } from 'vitest';
import { productSources } from './source.ts';

/** A doc comment before an empty line. TypeScript attaches it to the next declaration anyway, also in the published types. */
const DETACHED = /^\/\*\*(?:(?!\*\/)[\s\S])*\*\/\n\n/m;
const BELOW_IMPORTS = / from '.*';\n\n(?:\/\/.*\n)+\n/;

const isMisplaced = (text) => DETACHED.test(text) || BELOW_IMPORTS.test(text);

it("keeps each file's description at its top, as a line comment", () => {
  expect(productSources().flatMap(({ path, ast }) => (isMisplaced(ast.text) ? path : []))).toEqual([]);
});

it.each([
  ["import a from 'a';\n\n/**\n * The file.\n */\n\nconst b = a;\n", true],
  ["import a from 'a';\n\n// The file.\n\nconst b = a;\n", true],
  ["// The file.\n\nimport a from 'a';\n\n/** The value. */\nconst b = a;\n\n", false],
])('finds a misplaced description in %j: %s', (text, expected) => {
  expect(isMisplaced(text)).toBe(expected);
});
