import { isDeepStrictEqual } from 'node:util';
import type { KeyTable } from '../../../base/config-spec.ts';
import { type Note, warning } from '../../../base/notes.ts';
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
    for (const { value: declared, origin } of entries) {
      for (const [name, value] of namedValues(key, declared)) {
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

/** The layer of each file, by path, lowest precedence first. */
export type FileLayers = ReadonlyMap<string, ConfigLayer>;

/**
 * Returns a warning for each value that was added or edited since `before`, but that a later file or `fixed` overrides.
 * Also warns of a handler that was in effect, and that another file now replaces.
 * @param fixed the values from the environment and the flags
 */
export function overriddenChanges(
  table: KeyTable,
  before: FileLayers,
  after: FileLayers,
  fixed: ConfigLayer,
): readonly Note[] {
  const counted = (layers: readonly ConfigLayer[]): ConfigLayer =>
    [...entriesByKey(table, layers).values()].flat();
  const effective = lastValues(table, counted([...after.values(), fixed]));
  const previous = lastValues(table, counted([...before.values(), fixed]));
  return [...after].flatMap(([path, layer]) => {
    const earlier = lastValues(table, before.get(path) ?? []);
    const merged = lastValues(table, counted([layer]));
    return [...lastValues(table, layer)].flatMap(([name, { value, origin }]) => {
      const winner = effective.get(name);
      if (winner === undefined || isDeepStrictEqual(winner.value, value)) return [];
      if (isDeepStrictEqual(earlier.get(name)?.value, value))
        return name.startsWith('handlers.') && isDeepStrictEqual(previous.get(name)?.value, value)
          ? warning(
              'replaced-handler',
              `'${name}' in ${winner.origin.at} overrides the handler of that name in ${origin.at}, which no longer runs.`,
              `To keep both, rename one of them.`,
            )
          : [];
      // The merge ignores some values, such as false. No file overrides those, but a flag still keeps them from applying.
      if (winner.origin.source === 'file' && !merged.has(name)) return [];
      return warning(
        'overridden-change',
        `the change to '${name}' in ${origin.at} has no effect, because ${overrideText(winner.origin)}`,
      );
    });
  });
}

function overrideText({ source, at }: Origin): string {
  if (source === 'file') return `${at} overrides it. Change or remove it there.`;
  const kind = source === 'flag' ? 'flag' : 'environment variable';
  return `the agent's ${kind} ${at} overrides it. Change or remove the ${kind}, and then stop and start the agent. Under systemd, use 'systemctl edit reeve', and then 'systemctl restart reeve'.`;
}

function lastValues(table: KeyTable, entries: ConfigLayer) {
  const values = new Map<string, { readonly value: unknown; readonly origin: Origin }>();
  for (const { key, value: declared, origin } of entries) {
    if (table[key]?.merge === 'append') continue;
    for (const [name, value] of namedValues(key, declared)) values.set(name, { value, origin });
  }
  return values;
}

function namedValues(key: string, declared: unknown): readonly (readonly [string, unknown])[] {
  return declared instanceof Map
    ? [...declared].map(([name, value]) => [`${key}.${name}`, value])
    : [[key, declared]];
}
