import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { expect, it } from 'vitest';

it('publishes declarations that import no package, because users do not have valibot', () => {
  const entry = fileURLToPath(new URL('../../../src/api/operations.ts', import.meta.url));
  const program = ts.createProgram([entry], {
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts'],
    types: [],
    strict: true,
    declaration: true,
    emitDeclarationOnly: true,
    allowImportingTsExtensions: true,
    noCheck: true,
  });
  const imported: string[] = [];
  program.emit(undefined, (_path, text) => {
    imported.push(...ts.preProcessFile(text).importedFiles.map(({ fileName }) => fileName));
  });
  expect(imported).toContain('./schema.ts');
  expect(imported.filter((name) => !name.startsWith('.'))).toEqual([]);
});
