import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { linked } from '../../scripts/lib/bundle.ts';

it.each(['import(path)', 'import("re2js")'])(
  'the build rejects %s, which cached code cannot run',
  async (call) => {
    await expect(linked(`use(${call});`, String)).rejects.toThrow(`Cannot link ${call}`);
  },
);

it('linked code loads a built-in module without import()', async () => {
  const { code } = await linked('import("node:dns/promises");', String);
  expect(await runInNewContext(code, { require: (name: string) => `loaded ${name}` })).toBe(
    'loaded node:dns/promises',
  );
});
