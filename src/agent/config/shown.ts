// Formats configuration values as they would appear in a file, with secrets masked.

import {
  type Block,
  type BlockField,
  type BlockFields,
  type BlockValue,
  NAMES_A_SECRET,
} from '../../base/config-spec.ts';
import { formatDuration } from '../../base/duration.ts';
import { maskedUrl } from '../../features/checks/config-http.ts';
import type { ConfigValue } from './read/merge.ts';
import { type ConfigKey, specOf } from './table/table.ts';

export type ShownValue =
  string | number | boolean | readonly string[] | { readonly [name: string]: ShownValue };

const MASK = '***';

export function shownValue(key: ConfigKey, value: ConfigValue): ShownValue {
  const spec = specOf(key);
  if (spec.masked === true && value !== '') return MASK;
  if (spec.type === 'duration' && typeof value === 'number') return formatDuration(value);
  if (!(value instanceof Map)) return value as ShownValue;
  if (spec.blocks === undefined) return objectOf(value as ReadonlyMap<string, string>, (text) => text);
  const { fields } = spec.blocks;
  return objectOf(value as ReadonlyMap<string, Block>, (block) => shownBlock(block, fields));
}

function shownBlock(block: Block, fields: BlockFields): ShownValue {
  return objectOf(block, (value, name) => shownField(name, value, fields[name]));
}

function shownField(key: string, value: BlockValue, field: BlockField | undefined): ShownValue {
  if (key === 'http' && typeof value === 'string') return maskedUrl(value);
  if (field?.type === 'duration' && typeof value === 'number') return formatDuration(value);
  if (!(value instanceof Map)) return value as ShownValue;
  if (field?.type === 'block') return shownBlock(value as Block, field.fields);
  return objectOf(value as ReadonlyMap<string, string>, (text, name) => {
    return NAMES_A_SECRET.test(`${key} ${name}`) && text !== '' ? MASK : text;
  });
}

function objectOf<T>(map: ReadonlyMap<string, T>, show: (value: T, name: string) => ShownValue): ShownValue {
  return Object.fromEntries([...map].map(([name, value]) => [name, show(value, name)]));
}
