import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { needsBuild } from '../../scripts/test/needs-build.ts';

const TESTS = join(import.meta.dirname, '..');

it.each([
  [[], true],
  [['test'], true],
  [['-t', 'test/unit'], true],
  [['test/unit', 'test/e2e/membership/rename.test.ts'], true],
  [['test/unit', 'rename'], true],
  [['--project=smoke'], true],
  [['--project=fast'], false],
  [['./test/unit/wire/', join(TESTS, 'tidy'), '-t', 'a title'], false],
])('npm test -- %j builds first: %s', (args, builds) => {
  expect(needsBuild(args)).toBe(builds);
});

it('lets no test that runs without a build import a module that uses the build', () => {
  const all = readdirSync(TESTS, { recursive: true }).map((name) => join(TESTS, name));
  const files = new Set(all.filter((path) => path.endsWith('.test.ts') && !needsBuild([path])));
  const users = [];
  for (const file of files) {
    const text = readFileSync(file, 'utf8');
    if (/\.\.\/dist\b|scripts\/build\.ts/.test(text)) users.push(file);
    for (const [, name] of text.matchAll(/^import (?!type)[^']*'(\.[^']+)'/gm)) {
      const path = join(dirname(file), name);
      if (path.startsWith(TESTS) && existsSync(path)) files.add(path);
    }
  }
  expect(users).toEqual([]);
});
