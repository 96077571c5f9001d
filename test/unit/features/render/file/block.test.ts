import { describe, expect, it } from 'vitest';
import {
  type BlockSpec,
  foreignWords,
  joinBlock,
  linesOutside,
  markerInside,
  splitAtBlock,
} from '../../../../../src/features/render/file/block.ts';

const SPEC: BlockSpec = { begin: '# BEGIN x', end: '# END x' };
const replace = (text: string, inside: string) => joinBlock(splitAtBlock('f', text, SPEC), inside, SPEC);

describe('a managed block', () => {
  it.each([
    ['is added to the end of a file', 'a\n', 'a\n# BEGIN x\nnew\n# END x\n'],
    ['is added after a line without an end', 'a', 'a\n# BEGIN x\nnew\n# END x\n'],
    ['is all of an empty file', '', '# BEGIN x\nnew\n# END x\n'],
    ['is replaced where it is', 'a\n# BEGIN x\nold\n# END x\nb\n', 'a\n# BEGIN x\nnew\n# END x\nb\n'],
    ['keeps spaces after its markers', '# BEGIN x \nold\n# END x\t\nb', '# BEGIN x \nnew\n# END x\t\nb'],
    ['keeps indented markers', 'a\n  # BEGIN x\n  old\n\t# END x\n', 'a\n  # BEGIN x\nnew\n\t# END x\n'],
    ['uses CRLF after a CRLF marker', '# BEGIN x\r\nold\r\n# END x\r\n', '# BEGIN x\r\nnew\r\n# END x\r\n'],
    ['is added with CRLF to a CRLF file', 'a\r\nb', 'a\r\nb\r\n# BEGIN x\r\nnew\r\n# END x\r\n'],
    [
      'is found after a BOM',
      '\xef\xbb\xbf# BEGIN x\nold\n# END x\n',
      '\xef\xbb\xbf# BEGIN x\nnew\n# END x\n',
    ],
    ['is added to a file with only a BOM', '\xef\xbb\xbf', '\xef\xbb\xbf# BEGIN x\nnew\n# END x\n'],
    ['is found without a last line end', '# BEGIN x\n# END x', '# BEGIN x\nnew\n# END x\n'],
    [
      'is not mistaken for lines that look alike',
      '# BEGIN xy\n## BEGIN x\n',
      '# BEGIN xy\n## BEGIN x\n# BEGIN x\nnew\n# END x\n',
    ],
    [
      'leaves every other byte alone',
      '\xe9\0\r\n\n# BEGIN x\n# END x\n\t \n\xff',
      '\xe9\0\r\n\n# BEGIN x\nnew\n# END x\n\t \n\xff',
    ],
  ])('%s', (_title, before, after) => {
    expect(replace(before, 'new')).toBe(after);
    expect(replace(after, 'new\n')).toBe(after);
  });

  it.each([
    ['twice', '# BEGIN x\n# END x\n# BEGIN x\n# END x\n', 'more than once (line 1, 2, 3, 4)'],
    ['one in another', '# BEGIN x\n# BEGIN x\n# END x\n', 'more than once'],
    ['without an end', 'a\n# BEGIN x\n', 'no end marker (line 2)'],
    ['without a beginning', '# END x\n', 'no begin marker'],
    ['in the wrong order', '# END x\n# BEGIN x\n', 'end marker comes before the begin marker'],
  ])('is refused when it is there %s', (_title, text, expected) => {
    expect(() => splitAtBlock('/etc/f', text, SPEC)).toThrow(expected);
    expect(() => splitAtBlock('/etc/f', text, SPEC)).toThrow(/^\/etc\/f: .* fix the file by hand$/);
  });

  it('writes markers that are not ASCII as UTF-8 and finds them again', () => {
    const spec = { begin: '# → voilà', end: '# ← voilà' };
    const once = joinBlock(splitAtBlock('f', '', spec), 'a', spec);
    expect(Buffer.from(once, 'latin1').toString()).toBe('# → voilà\na\n# ← voilà\n');
    expect(splitAtBlock('f', once, spec).inside).toBe('a\n');
  });

  it('refuses a UTF-16 file', () => {
    expect(() => splitAtBlock('f', '\xff\xfea\0\n\0', SPEC)).toThrow('f: the file is UTF-16');
  });

  it("does not count a sibling's block as lines of other programs", () => {
    const split = splitAtBlock('f', 'a\n\n# BEGIN y\nb\n# END y\n# BEGIN x\nc\n# END x\n d\n', SPEC);
    expect(linesOutside(split)).toBe(5);
    expect(linesOutside(split, [{ begin: '# BEGIN y', end: '# END y' }])).toBe(2);
  });

  it('finds its own markers in new content', () => {
    expect(markerInside('a\n# END x \n', SPEC)).toBe('# END x');
    expect(markerInside('a # END x\n', SPEC)).toBeUndefined();
  });

  it('collects the words outside the block, ignoring comments and case', () => {
    const split = splitAtBlock('f', '1.2.3.4 Gate gw# db # x\n# BEGIN x\nweb\n# END x\nlast #y', SPEC);
    expect([...foreignWords(split, '#')]).toEqual(['1.2.3.4', 'gate', 'gw', 'last']);
    expect([...foreignWords(split, '')]).toContain('db');
  });
});
