import { expect, it } from 'vitest';
import { jsonText, shellWord, soundText } from '../../../src/base/text.ts';

it('JSON for strict parsers contains no lone surrogate and is otherwise unchanged', () => {
  const told = jsonText({ 'k\udc80': ['caf\udce9', '\ud83d', '😀', '\\udce9', '\\\udce9', 'a\\'] });
  expect(told).not.toMatch(/[^\\](?:\\\\)*\\ud/);
  expect(JSON.parse(told)).toEqual({
    'k\ufffd': ['caf\ufffd', '\ufffd', '😀', '\\udce9', '\\\ufffd', 'a\\'],
  });
  expect(soundText('caf\udce9 😀')).toBe('caf\ufffd 😀');
});

it('a name in a suggested command is one shell word, whatever characters it contains', () => {
  expect(['db2', 'web-1.example', 'x; reboot', "a'$(id)", ''].map(shellWord)).toEqual([
    ...['db2', 'web-1.example', "'x; reboot'", "'a'\\''$(id)'", "''"],
  ]);
});
