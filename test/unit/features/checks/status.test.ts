import { describe, expect, it } from 'vitest';
import type { Verdict } from '../../../../src/api/service.ts';
import { after, type CheckStatus, needed, tagsOf, UNKNOWN } from '../../../../src/features/checks/status.ts';

const RULE = { failures: 3, passes: 2 };
const LETTERS: Readonly<Record<string, Verdict>> = { p: 'passing', w: 'warning', f: 'failing' };

/** The verdicts after each of these results, `stepMs` apart. */
function story(results: string, stepMs = 10_000): string {
  let standing: CheckStatus = UNKNOWN;
  return [...results]
    .map((letter, i) => {
      standing = after(standing, LETTERS[letter] as Verdict, i * stepMs, RULE);
      return standing.verdict?.[0];
    })
    .join('');
}

describe('the verdict of a check', () => {
  it.each([
    ['the first result decides alone', 'f', 'f'],
    ['it takes three bad ones in a row', 'pffpfff', 'ppppppf'],
    ['and two good ones', 'ffpfpp', 'fffffp'],
    ['a warning is worse than passing', 'pwww', 'pppw'],
    ['of bad ones in a row the mildest counts', 'pfwf', 'pppw'],
    ['and of good ones the worst', 'fpw', 'ffw'],
    ['from a warning both ways are open', 'wfffwwpp', 'wwwffwwp'],
  ])('%s: %s', (_title, results, verdicts) => {
    expect(story(results)).toBe(verdicts);
  });

  it('recovers more slowly after each relapse, and resets that backoff after ten minutes', () => {
    const fallen = (falls: number): CheckStatus => ({ ...UNKNOWN, verdict: 'failing', falls, failedAt: 0 });
    const passes = [1, 2, 3, 4, 5, 9].map((falls) => needed(fallen(falls), 'passing', 1_000, RULE));
    expect(passes).toEqual([2, 4, 8, 16, 32, 32]);
    expect(needed(fallen(5), 'passing', 600_000, RULE)).toBe(2);
    expect(needed({ ...fallen(5), verdict: 'passing' }, 'failing', 1_000, RULE)).toBe(3);
  });

  it('stays failing while the check keeps flapping', () => {
    const verdicts = story('fffpp'.repeat(720), 1_000);
    const changes = [...verdicts].filter((verdict, i) => i > 0 && verdict !== verdicts[i - 1]).length;
    expect(changes).toBeLessThanOrEqual(3);
  });
});

describe('tags of checks', () => {
  const health = { name: 'health', word: undefined };
  const s3 = { name: 's3', word: 'ready' };

  it('show the worst status of the checks that share a tag, and are absent before the first result', () => {
    const tags = tagsOf([
      { tag: health, verdict: 'warning' },
      { tag: health, verdict: undefined },
      { tag: health, verdict: 'passing' },
      { tag: s3, verdict: undefined },
    ]);
    expect([...tags]).toEqual([['health', 'warning']]);
  });

  it('with a custom value are present unless the check fails', () => {
    for (const verdict of ['passing', 'warning'] as const) {
      expect([...tagsOf([{ tag: s3, verdict }])]).toEqual([['s3', 'ready']]);
    }
    expect(tagsOf([{ tag: s3, verdict: 'failing' }]).size).toBe(0);
  });
});
