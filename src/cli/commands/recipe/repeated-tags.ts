import { readTags } from '../../../base/go-values.ts';
import { shellWord } from '../../../base/text.ts';
import type { Mistake } from '../../likely-mistake.ts';

/** Detects `-tag role=web -tag role=api`, where only the last value of the key selects members. */
export function repeatedTags(words: readonly string[], isDryRun: boolean): readonly Mistake[] {
  return [...readTags(words)].flatMap(([key, last]) => {
    const values = new Set(words.flatMap((word) => readTags([word]).get(key) ?? []));
    if (values.size === 1) return [];
    const flag = (value: string): string => `-tag ${shellWord(`${key}=${value}`)}`;
    return {
      problem: `the tag '${key}' is given more than once, so only ${flag(last)} applies. To select members with any of the values, use ${flag([...values].join('|'))}`,
      forms: [],
      hosts: isDryRun ? [] : ['this host'],
    };
  });
}
