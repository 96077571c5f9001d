import { expect, it } from 'vitest';
import { pathsBelow, textOf } from './source.ts';

const files = pathsBelow('test', '.ts').filter((path) => !/^test\/(releases|tidy)\//.test(path));
const filesWith = (pattern: RegExp): string[] => files.filter((path) => pattern.test(textOf(path)));

it('tests share one polling function', () => {
  const name = '(until|waitFor|waitUntil|eventually)';
  const definition = new RegExp(`(function|async) #?${name}[(<]|const ${name} = (async )?[(<]`);
  // A lab host's method only adds the journal to the shared function.
  expect(filesWith(definition)).toEqual(['test/support/lab/host.ts', 'test/support/until.ts']);
});

it('only one module locates the program of this checkout', () => {
  const path = /(['"]|\.\.\/|ROOT\}\/)(?<!checkout, ')(dist\/bin\/agent\.js|bin\/agent\.ts)|'dist', 'bin'/;
  expect(filesWith(path)).toEqual(['test/support/agents.ts']);
});
