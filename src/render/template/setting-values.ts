import type { SettingValues } from '../../api/settings.ts';
import { CodedError } from '../../base/errors.ts';
import { compareText } from '../../base/text.ts';
import { type FieldRule, settingProblem } from './grammar.ts';

/**
 * Builds the template variable `settings`. Any member can change a setting, so a value is validated when the template
 * reads the value. An invalid value fails the render, which leaves the file unchanged.
 */
export function settingValues(
  settings: SettingValues,
  rules: readonly FieldRule[],
): Readonly<Record<string, string>> {
  const values = Object.create(null) as Record<string, string>;
  for (const [key, value] of [...settings].sort(([a], [b]) => compareText(a, b))) {
    Object.defineProperty(values, key, {
      enumerable: true,
      get() {
        const problem = settingProblem(rules, key, value);
        if (problem === undefined) return value;
        throw new CodedError('ERR_TEMPLATE', problem);
      },
    });
  }
  return withoutKeyCount(values);
}

/** Makes `size` a key like any other. Liquid answers with the number of keys unless the object has that property. */
export function withoutKeyCount<T extends object>(values: T): T {
  return Object.hasOwn(values, 'size') ? values : Object.defineProperty(values, 'size', { value: undefined });
}
