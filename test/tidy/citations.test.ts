import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { citationFaults, type Text } from './citations.ts';
import { pathsBelow, ROOT, textOf } from './source.ts';

const read = (paths: readonly string[]): Text[] => paths.map((path) => ({ path, text: textOf(path) }));

/** Every page for users and implementers, and all code that may cite one. */
const PAGES = read([
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...['docs', 'packaging', 'handlers-examples'].flatMap((folder) => pathsBelow(folder, '.md')),
]);
const CODE = read(
  ['src', 'bin', 'test', 'scripts'].flatMap((folder) =>
    ['.ts', '.mjs', '.js'].flatMap((suffix) => pathsBelow(folder, suffix)),
  ),
).filter(({ path }) => !path.startsWith('test/tidy/citations'));

describe('comments and pages', () => {
  it('cite only pages, sections, files and headings that exist', () => {
    expect(citationFaults([...CODE, ...PAGES], PAGES, (path) => existsSync(join(ROOT, path)))).toEqual([]);
  });
});

describe('a citation', () => {
  const pages: Text[] = [
    {
      path: 'docs/protocol/swim.md',
      text: '# SWIM\n## 3. States\n### 3.2 Alive\n| 7b | left |\n| 8 | dead |\n| 9 | self |\n## 9. Pitfalls\n41. Ports\n',
    },
    { path: 'docs/cli.md', text: '# Command line\n## Exit codes, and `-h`\n' },
  ];
  const faults = (text: string, path = 'src/a.ts'): string[] =>
    citationFaults([{ path, text }], pages, (file) => pages.some((page) => page.path === file));

  it.each([
    '// swim.md 3.2 row 7b, 9 #41',
    '// swim.md 3.2 rows 7b and 8–9, 9',
    '/**\n * As swim.md 3,\n * 3.2 and 9 say (docs/cli.md).\n */',
    "const name = 'made-up.md 4';",
  ])('%j holds', (text) => {
    expect(faults(text)).toEqual([]);
  });

  it.each([
    ['\n// swim.md 3.3', ['src/a.ts:2: swim.md 3.3: no such section']],
    ['// swim.md 3.2 row 10', ['src/a.ts:1: swim.md 3.2 10: no such section']],
    ['/** swim.md 9,\n * 10 */', ['src/a.ts:1: swim.md 10: no such section']],
    ['f(); // HOUSE.md 3', ['src/a.ts:1: HOUSE.md: no such page']],
    ['// As src/gone.ts does, not /usr/src/x', ['src/a.ts:1: src/gone.ts: no such file']],
    ['f(); // HOUSE §3', ['src/a.ts:1: §: cite as `serf.md 16.4`']],
  ])('%j leads nowhere', (text, expected) => {
    expect(faults(text)).toEqual(expected);
  });

  it('that is a link needs its file and its heading', () => {
    const text = '[a](cli.md#exit-codes-and--h) [b](cli.md#exit) [c](../src) [d](https://x.example/y)';
    expect(faults(text, 'docs/a.md')).toEqual([
      'docs/a.md:1: cli.md#exit: no such heading',
      'docs/a.md:1: ../src: no such file',
    ]);
  });
});
