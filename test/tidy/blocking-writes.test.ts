import { describe, expect, it } from 'vitest';
import { blockingWrites, MAY_BLOCK } from './blocking-writes.ts';
import { productSources, sourceOf } from './source.ts';

describe('synchronous writes', () => {
  const sources = productSources();
  const places = Object.keys(MAY_BLOCK);

  it('do not occur in the agent', () => {
    const inAgent = sources.filter(({ path }) => !places.some((place) => path.startsWith(place)));
    expect(blockingWrites(inAgent)).toEqual([]);
  });

  it('occur in every place that has an exception', () => {
    const usesIn = (place: string) => blockingWrites(sources.filter(({ path }) => path.startsWith(place)));
    expect(places.filter((place) => usesIn(place).length === 0)).toEqual([]);
  });

  it.each([
    ['fsyncSync(file);', 1],
    ['fs.renameSync(a, b);', 1],
    ["import { mkdirSync as make } from 'node:fs';", 1],
    ['readFileSync(path); lstatSync(path);', 0],
  ])('are counted in %s', (text, count) => {
    expect(blockingWrites([sourceOf('src/agent/a.ts', text)])).toHaveLength(count);
  });
});
