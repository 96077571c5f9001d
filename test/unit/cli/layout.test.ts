import { describe, expect, it } from 'vitest';
import { textOfBytes } from '../../../src/base/bytes.ts';
import { nextColumnAt, serfTable, tableLines, wrap } from '../../../src/cli/layout.ts';
import { palette, shownText } from '../../../src/cli/style.ts';

describe('a table', () => {
  it('aligns coloured and wide cells, and leaves no trailing spaces', () => {
    const rows = [
      [palette(true).red('a'), 'x'],
      ['日本', 'y'],
      ['abc', ''],
    ];
    expect(tableLines(rows).map((line) => shownText(line, true))).toEqual([
      '\u001b[31ma\u001b[39m     x',
      '日本  y',
      'abc',
    ]);
    expect(nextColumnAt(rows)).toBe(9);
  });
});

describe('wrapped text', () => {
  it('fills each line, and gives a word that is too wide its own line', () => {
    expect(wrap('abcdefg a bcd e 日本 f', 5)).toEqual(['abcdefg', 'a bcd', 'e', '日本', 'f']);
  });
});

describe("Serf's table", () => {
  it('pads all cells but the last to the widest, two spaces apart', () => {
    expect(
      serfTable([
        ['a', '127.0.0.1:7946', 'alive', 'role=web'],
        ['longer', '10.0.0.1:1', 'failed', ''],
      ]),
    ).toBe('a       127.0.0.1:7946  alive   role=web\nlonger  10.0.0.1:1      failed  ');
  });

  it('counts characters, not bytes or UTF-16 units', () => {
    expect(
      serfTable([
        ['größe', 'x'],
        ['😀', 'x'],
        ['abcdef', 'x'],
      ]),
    ).toBe('größe   x\n😀       x\nabcdef  x');
  });

  it('counts each byte that is not UTF-8 as one character', () => {
    const name = textOfBytes(Uint8Array.of(0xff, 0xfe));
    expect(
      serfTable([
        [name, 'x'],
        ['abc', 'x'],
      ]),
    ).toBe(`${name}   x\nabc  x`);
  });

  it('trims cells', () => {
    expect(
      serfTable([
        [' a ', ' b '],
        ['ccc', 'd'],
      ]),
    ).toBe('a    b\nccc  d');
  });

  it('does not pad a cell that ends a shorter row', () => {
    expect(serfTable([['a'], ['bbb', 'c']])).toBe('a\nbbb  c');
  });

  it('is empty for empty input', () => {
    expect(serfTable([])).toBe('');
  });
});
