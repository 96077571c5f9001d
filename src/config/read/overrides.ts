import { isDeepStrictEqual } from 'node:util';
import type { KeyTable } from '../../base/config-spec.ts';
import { type ConfigLayer, entriesByKey, type Origin } from './merge.ts';

/**
 * Returns a note for each value that a later file overrides with a different value. Tags, handlers and other named
 * entries are compared by name. The notes omit the values, because the values may be secrets.
 */
export function overrideNotes(table: KeyTable, files: readonly ConfigLayer[]): readonly string[] {
  const notes: string[] = [];
  for (const [key, entries] of entriesByKey(table, files)) {
    if (table[key]?.merge === 'append') continue;
    const current = new Map<string, { readonly value: unknown; readonly origin: Origin }>();
    for (const { value: stated, origin } of entries) {
      const named: readonly (readonly [string, unknown])[] =
        stated instanceof Map
          ? [...stated].map(([name, value]) => [`${key}.${name}`, value])
          : [[key, stated]];
      for (const [name, value] of named) {
        const earlier = current.get(name);
        if (earlier !== undefined && !isDeepStrictEqual(earlier.value, value)) {
          notes.push(`${origin.at}: '${name}' overrides the value from ${earlier.origin.at}`);
        }
        current.set(name, { value, origin });
      }
    }
  }
  return notes;
}
