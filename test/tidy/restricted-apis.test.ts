import { describe, expect, it } from 'vitest';
import { homeViolations } from './restricted-apis.ts';
import { productSources, sourceOf } from './source.ts';

function violations(text: string, path = 'src/agent/a.ts'): string[] {
  return homeViolations([sourceOf(path, text)]);
}

describe('what has one home', () => {
  it('is used nowhere else', () => {
    expect(homeViolations(productSources())).toEqual([]);
  });
});

describe('the rule of one home', () => {
  it.each([
    ['a raw timer', 'setTimeout(f, 1);'],
    ['a raw timer that is handed on', 'const clock = { timer: setTimeout };'],
    ['a raw timer of the global object', 'globalThis.setTimeout(f, 1);'],
    ['a raw interval', 'setInterval(f, 1);'],
    ['a signal with a raw timer', 'AbortSignal.timeout(1);'],
    ['a promise of a raw timer', "import { setTimeout as sleep } from 'node:timers/promises';"],
  ])('catches %s', (_title, text) => {
    expect(violations(text)[0]).toContain('use src/system/timers.ts');
  });

  it('allows the home itself, and members of other things', () => {
    expect(violations('setTimeout(f, 1);', 'src/system/timers.ts')).toEqual([]);
    expect(violations('socket.setTimeout(1);')).toEqual([]);
  });
});
