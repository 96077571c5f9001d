import { expect, test } from 'vitest';
import { ModuleErrors } from '../../../../src/handlers/kinds/module-errors.ts';

test('reports one error per module and minute', () => {
  const errors = new ModuleErrors();
  const add = (now: number, path: string) => errors.add(now, path, 'entry', new Error('broken'));
  expect([add(0, 'a'), add(1, 'b'), add(59_999, 'a'), add(60_000, 'a')]).toEqual([true, true, false, true]);
});
