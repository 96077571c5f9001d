import { expect, it } from 'vitest';
import { namedHandler, realRunner } from './harness.ts';

/** Counts how often two reloads read a field of any handler's configuration. The second one renames every handler. */
function readsOfReloads(count: number): number {
  const { runner } = realRunner([]);
  let reads = 0;
  const specsOf = (prefix: string) =>
    Array.from({ length: count }, (_, n) => {
      const spec = namedHandler(`${prefix}${n}`, { run: 'true' });
      return new Proxy(spec, {
        get(target, key) {
          reads += 1;
          return Reflect.get(target, key);
        },
      });
    });
  runner.replace([], specsOf('old'));
  runner.replace([], specsOf('new'));
  return reads;
}

it('a reload does work in proportion to the number of handlers', () => {
  expect(readsOfReloads(200)).toBeLessThan(11 * readsOfReloads(20));
});
