import { describe, expect, it } from 'vitest';
import { mergeLayers } from '../../../../src/agent/config/read/merge.ts';
import { CONFIG_TABLE } from '../../../../src/agent/config/table/table.ts';
import { rendererSpecs } from '../../../../src/features/render/config.ts';
import { decodeConfig } from '../../../support/decode-config.ts';

function specsOf(blocks: Record<string, object | undefined>) {
  const renderers = Object.fromEntries(
    Object.entries(blocks).map(([name, block]) => [name, { template: '/t', target: '/hosts', block }]),
  );
  const layer = decodeConfig('a.json', JSON.stringify({ renderers }));
  return rendererSpecs(mergeLayers(CONFIG_TABLE, [layer]).values.renderers);
}

describe('renderers that share a target', () => {
  it('are accepted if each has its own markers', () => {
    expect(specsOf({ a: {}, b: {}, c: {} }).map(({ name }) => name)).toEqual(['a', 'b', 'c']);
  });

  it.each([
    ['the first writes the whole file', { a: undefined, b: {} }, "'a' and 'b'"],
    ['a later one writes the whole file', { a: {}, b: {}, c: undefined }, "'a' and 'c'"],
    ['the second and third share a marker', { a: {}, b: { end: '# E' }, c: { end: '# E' } }, "'b' and 'c'"],
  ])('are refused if %s', (_condition, blocks, names) => {
    expect(() => specsOf(blocks)).toThrow(names);
  });
});

describe.each(['begin', 'end'])('block.%s', (key) => {
  it('may be one character', () => {
    expect(specsOf({ a: { [key]: '#' } })).toHaveLength(1);
  });

  it.each(['', ' ', '#\n#', '#\r#', '#\0#'])('is refused if it is %j', (marker) => {
    expect(() => specsOf({ a: { [key]: marker } })).toThrow('must each be one non-empty line');
  });
});

it.each([
  [{}, 0.5],
  [{ guards: { max_removed: '1' } }, 0.5],
  [{ guards: { require_quorum: '0%' } }, 0],
  [{ guards: { allow_empty: true } }, 0],
  [{ guards: { allow_empty: true, require_quorum: '60%' } }, 0.6],
  [{ members: { self: 'only' } }, 0],
])('a renderer with %j requires the quorum %s', (options, expected) => {
  const renderers = { list: { template: '/t', target: '/list', ...options } };
  const layer = decodeConfig('a.json', JSON.stringify({ renderers }));
  const [spec] = rendererSpecs(mergeLayers(CONFIG_TABLE, [layer]).values.renderers);
  expect(spec.policy.guards.requireQuorum).toBe(expected);
});
