import { isBuiltin } from 'node:module';
import ts from 'typescript';
import { expect, it } from 'vitest';
import { OPTIONS } from '../../scripts/lib/bundle.ts';
import { pathsBelow, textOf } from './source.ts';

// npm also lets a project import the dependencies of its dependencies, but pnpm does not.
it('package.json declares every package used by the sources, the scripts and the bundler aliases', () => {
  const imported = ['src', 'bin', 'scripts']
    .flatMap((folder) => pathsBelow(folder, ''))
    .filter((path) => /\.(tsx?|[cm]js)$/.test(path))
    .flatMap((path) => ts.preProcessFile(textOf(path), true, true).importedFiles)
    .map(({ fileName }) => fileName);
  const packages = [...imported, ...Object.values(OPTIONS.alias)]
    .filter((specifier) => !isBuiltin(specifier))
    .flatMap((specifier) => /^(?:@[^/]+\/)?\w[^/]*/.exec(specifier)?.[0] ?? []);
  const { devDependencies } = JSON.parse(textOf('package.json'));
  expect(packages).toEqual(expect.arrayContaining(['esbuild', '@preact/signals']));
  expect(packages.filter((name) => !(name in devDependencies))).toEqual([]);
});
