import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

it('does not set --memory-reducer-single-gc, because V8 can abort when that flag changes at run time', () => {
  const source = readFileSync(new URL('../../bin/launchers/start.ts', import.meta.url), 'utf8');
  const code = source.replaceAll(/\/\*\*.*?\*\//gs, '');
  expect(code).toContain('setFlagsFromString');
  expect(code).not.toMatch(/memory.reducer.single.gc/);
});
