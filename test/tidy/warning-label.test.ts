import ts from 'typescript';
import { expect, it } from 'vitest';
import { placeOf, productSources, type Source, sourceOf, walk } from './source.ts';

const HOME = 'src/base/message.ts';
const LABEL = /\bWarning:/;

/** Returns the place of each string, template or regular expression that spells out the label of a warning. */
function labelsIn(source: Source): string[] {
  const places: string[] = [];
  if (!LABEL.test(source.ast.text)) return places;
  walk(source.ast, (node) => {
    const isText = ts.isLiteralExpression(node) || ts.isTemplateLiteralToken(node) || ts.isJsxText(node);
    if (isText && LABEL.test(node.text)) places.push(placeOf(source, node));
  });
  return places;
}

it(`builds every warning with 'warn' or 'warningLine' from ${HOME}`, () => {
  expect(
    productSources()
      .filter(({ path }) => path !== HOME)
      .flatMap(labelsIn),
  ).toEqual([]);
});

it.each([
  ["out.error('Warning: the disk is full')", 1],
  [`out.error(\`==> Warning: \${problem}\`)`, 1],
  [`out.error(\`\${host}: Warning: \${problem}\`)`, 1],
  ['/^Warning: /.test(line)', 1],
  ['const weights = { Warning: 1 }; // Warning: a comment', 0],
])('counts the labels in %s', (code, count) => {
  expect(labelsIn(sourceOf('src/example.ts', code))).toHaveLength(count);
});
