import { describe, expect, it } from 'vitest';
import { textOfBytes } from '../../../src/base/bytes.ts';
import { goJson } from '../../../src/cli/format.ts';

describe('JSON is laid out as Go lays it out', () => {
  it('sorts a key beyond U+FFFF last, although its surrogates are lower', () => {
    const keys = ['a', '\uff21', '\u{1f600}'];
    const map = new Map(keys.toReversed().map((key) => [key, 0]));
    expect(Object.keys(JSON.parse(goJson(map)))).toEqual(keys);
  });

  it('indents by two, keeps object order and sorts maps by bytes', () => {
    const map = new Map([
      ['ｚ', 1],
      ['😀', 2],
      ['b', 3],
      ['B', 4],
    ]);
    expect(goJson({ z: [1, true, null], a: map })).toBe(
      '{\n  "z": [\n    1,\n    true,\n    null\n  ],\n  "a": {\n    "B": 4,\n    "b": 3,\n    "ｚ": 1,\n    "😀": 2\n  }\n}',
    );
  });

  it('writes empty maps and lists on one line', () => {
    expect(goJson({ tags: new Map(), list: [] })).toBe('{\n  "tags": {},\n  "list": []\n}');
  });

  it.each([
    ['<a href="x">&', '"\\u003ca href=\\"x\\"\\u003e\\u0026"'],
    ['\n\r\t\\', '"\\n\\r\\t\\\\"'],
    ['\u0000\u0007\u001f', '"\\u0000\\u0007\\u001f"'],
    ['\u2028\u2029', '"\\u2028\\u2029"'],
    ['größe 😀 \u007f', '"größe 😀 \u007f"'],
    [textOfBytes(Uint8Array.of(0x61, 0xff, 0xc0)), '"a\\ufffd\\ufffd"'],
  ])('escapes %j as %s', (text, expected) => {
    expect(goJson(text)).toBe(expected);
  });
});
