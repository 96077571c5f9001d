import { readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { changesOf, mutate } from './mutations/mutation.ts';
import { SURVIVORS } from './mutations/survivors.ts';
import { MUTATIONS } from './mutations/table.ts';

describe('protocol mutations', () => {
  it('number at least 25 and have unique names', () => {
    expect(MUTATIONS.length).toBeGreaterThanOrEqual(25);
    expect(new Set(MUTATIONS.map(({ name }) => name)).size).toBe(MUTATIONS.length);
  });

  it('include every listed survivor', () => {
    expect(MUTATIONS.map(({ name }) => name)).toEqual(expect.arrayContaining([...SURVIVORS]));
  });

  it.each(MUTATIONS.flatMap(changesOf).map((mutation) => [mutation.name, mutation] as const))(
    'apply to the source and leave it syntactically valid: %s',
    (_name, mutation) => {
      const source = readFileSync(new URL(`../../${mutation.file}`, import.meta.url), 'utf8');
      const changed = mutate(source, mutation);
      expect(changed).not.toBe(source);
      expect(() => transformSync(changed, { loader: 'ts' })).not.toThrow();
    },
  );

  it('are rejected when the source has changed', () => {
    const [mutation] = MUTATIONS;
    if (mutation === undefined) throw new Error('no mutations');
    expect(() => mutate('something else', mutation)).toThrow('stands 0 times');
    expect(() => mutate(`${mutation.from}${mutation.from}`, mutation)).toThrow('stands 2 times');
  });
});
