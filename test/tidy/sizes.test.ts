import { describe, expect, it } from 'vitest';
import { sizeViolations } from './sizes.ts';
import { productSources, sourceOf } from './source.ts';

function violations(text: string): string[] {
  return sizeViolations([sourceOf('src/base/a.ts', text)]);
}

function statements(count: number): string {
  return Array.from({ length: count }, (_, index) => `call(${index});`).join('\n');
}

describe('sizes', () => {
  it('leave every file and function readable', () => {
    expect(sizeViolations(productSources())).toEqual([]);
  });
});

describe('the rule of sizes', () => {
  it('allows 500 lines of code and catches 501', () => {
    expect(violations(statements(500))).toEqual([]);
    expect(violations(statements(501))).toEqual(['src/base/a.ts: 501 lines, the limit is 500']);
  });

  it('allows a comment of 132 characters and catches 133, and leaves texts alone', () => {
    expect(violations(`// ${'x'.repeat(129)}`)).toEqual([]);
    expect(violations(`// ${'x'.repeat(130)}`)).toEqual(['src/base/a.ts:1: a comment of 133 characters']);
    expect(violations(`call('${'x'.repeat(200)}');`)).toEqual([]);
  });

  it.each([
    ['function', (body: string) => `function f() {\n${body}\n}`],
    ['method', (body: string) => `class A { f() {\n${body}\n} }`],
    ['arrow', (body: string) => `const f = () => {\n${body}\n};`],
  ])('allows a %s of 70 lines and catches 71', (_kind, wrap) => {
    expect(violations(wrap(statements(68)))).toEqual([]);
    expect(violations(wrap(statements(69)))).toHaveLength(1);
  });
});
