import { expect, it } from 'vitest';
import { bytesOfText } from '../../../../src/base/bytes.ts';
import { textOfDataFile, textOfFile, verbatimText } from '../../../../src/system/files/utf8.ts';

const LATIN1 = Buffer.from('a\r\nb\r\nZürich', 'latin1');

it.each([textOfFile, textOfDataFile])(
  '%o removes byte order marks, and turns line endings into LF',
  (decode) => {
    expect(decode(Buffer.from('\ufeffZoë\r\n\ufeffb\rc\n'))).toBe('Zoë\nb\nc\n');
    expect(decode(Buffer.alloc(0))).toBe('');
  },
);

it('replaces an invalid byte in a file that may have comments', () => {
  expect(textOfFile(LATIN1)).toBe('a\nb\nZ\ufffdrich');
});

it('names the line of an invalid byte in a data file, and does not quote it', () => {
  expect(() => textOfDataFile(LATIN1)).toThrow(/^line 3 is not valid UTF-8(?!.*rich)/);
});

it('accepts a replacement character that an older release has stored', () => {
  expect(textOfDataFile(Buffer.from('Z\ufffdrich'))).toBe('Z\ufffdrich');
});

it('keeps the bytes of a template, except its byte order mark', () => {
  const text = verbatimText(Buffer.concat([Buffer.from('\ufeff'), LATIN1]));
  expect(bytesOfText(text)).toEqual(LATIN1);
});

it.each(['\ufeff東京', 'a: b'])('refuses %j as UTF-16 in both byte orders', (text) => {
  for (const bytes of [Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()])
    for (const decode of [textOfFile, textOfDataFile, verbatimText])
      expect(() => decode(bytes)).toThrow('UTF-16 or binary data; save the file as UTF-8');
});
