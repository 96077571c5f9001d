import { expect, it } from 'vitest';
import { decodeKeepingLineEnds, decodeText } from '../../../../src/system/files/decode-text.ts';

const TEXT = 'city: Zürich\nsign: 東京 🙂 \ufffd\n';

const utf8 = (text: string): Buffer => Buffer.from(text);
const utf16le = (text: string): Buffer => Buffer.from(text, 'utf16le');
const utf16be = (text: string): Buffer => utf16le(text).swap16();
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

it.each([
  ['UTF-8', utf8],
  ['UTF-16LE', utf16le],
  ['UTF-16BE', utf16be],
])('decodes %s with and without a byte order mark', (_, encode) => {
  expect(decodeText(encode(TEXT))).toBe(TEXT);
  expect(decodeText(encode(`\ufeff${TEXT}`))).toBe(TEXT);
  expect(decodeText(encode(`\ufeff${TEXT}\ufeff${TEXT}`))).toBe(TEXT + TEXT);
  expect(decodeText(encode('\ufeff'))).toBe('');
  expect(decodeText(encode(''))).toBe('');
});

it('converts CRLF and CR to LF, except in templates', () => {
  expect(decodeText(utf16le('a\r\nb\rc\n'))).toBe('a\nb\nc\n');
  expect(decodeKeepingLineEnds(utf16le('\ufeffa\r\nb\n'))).toBe('a\r\nb\n');
});

it.each([
  ['Latin-1', latin1('a\r\nb\r\nZ\xfcrich'), 'line 3 is not valid UTF-8: it is probably Windows-1252'],
  ['Windows-1251', latin1('a\n\xcc\xee\xf1\xea\xe2\xe0'), /^line 2 .* Windows-1251/],
  ['truncated UTF-8', latin1('a\n\xef\xbf'), 'line 2 is not valid UTF-8'],
  ['UTF-32LE', latin1('a\0\0\0'), 'line 1 is UTF-32'],
  ['UTF-32BE', latin1('\0\0\0a'), 'line 1 is UTF-32'],
  ['UTF-32LE with a byte order mark', latin1('\xff\xfe\0\0a\0\0\0'), 'line 1 is UTF-32'],
  ['UTF-32BE with a byte order mark', latin1('\0\0\xfe\xff\0\0\0a'), 'line 1 is UTF-32'],
  ['truncated UTF-16', utf16le('a\nbc').subarray(0, -1), 'line 2 is not valid UTF-16LE'],
  ['a lone surrogate', utf16be('a\n\ud83d\nb'), 'line 2 is not valid UTF-16BE'],
  ['UTF-16 appended to UTF-8', Buffer.concat([utf8('a\n'), utf16le('b\n')]), /^line 2 .* UTF-16/],
  ['a file of zeros', Buffer.alloc(16), 'line 1 contains a NUL byte'],
])('rejects %s and names the line', (_, bytes, message) => {
  expect(() => decodeText(bytes)).toThrow(message);
});
