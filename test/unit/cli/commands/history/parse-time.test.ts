import { describe, expect, it } from 'vitest';
import { parseTime } from '../../../../../src/cli/commands/history/parse-time.ts';

/** A Tuesday morning, of whatever time zone the test runs in. */
const NOW = new Date(2026, 11, 22, 9, 30);

describe('a time on the command line', () => {
  it.each([
    ['90m', new Date(2026, 11, 22, 8, 0)],
    ['1d', new Date(NOW.getTime() - 24 * 3_600_000)],
    ['1d12h', new Date(NOW.getTime() - 36 * 3_600_000)],
    ['06:00', new Date(2026, 11, 22, 6, 0)],
    ['22:00', new Date(2026, 11, 21, 22, 0)],
    ['6:00:05', new Date(2026, 11, 22, 6, 0, 5)],
    ['today', new Date(2026, 11, 22)],
    ['yesterday', new Date(2026, 11, 21)],
    ['yesterday 22:15', new Date(2026, 11, 21, 22, 15)],
    ['2026-02-28', new Date(2026, 1, 28)],
    ['2026-12-20 22:00', new Date(2026, 11, 20, 22, 0)],
    ['2026-12-20T22:00:01', new Date(2026, 11, 20, 22, 0, 1)],
    ['2026-12-20T22:00:01Z', new Date('2026-12-20T22:00:01Z')],
    ['2026-12-20T22:00:01.250+02:00', new Date('2026-12-20T20:00:01.250Z')],
  ])('%s', (text, moment) => {
    expect(parseTime(text, NOW)).toEqual(moment);
  });

  it.each([
    '',
    '2',
    '-2h',
    '24:00',
    '12:60',
    '2026-02-30',
    '2026-13-01',
    'tomorrow',
    '99999999h',
    '12-22',
    '2026-99-99T00:00Z',
  ])('%j is rejected', (text) => {
    expect(parseTime(text, NOW)).toBeUndefined();
  });

  it('without a day follows the one before it', () => {
    const evening = new Date(2026, 11, 21, 22, 0);
    expect(parseTime('06:00', NOW, evening)).toEqual(new Date(2026, 11, 22, 6, 0));
    expect(parseTime('23:00', NOW, evening)).toEqual(new Date(2026, 11, 21, 23, 0));
  });
});
