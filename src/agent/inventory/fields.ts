// The checksums of the fields of one handler, job, check, renderer or duty.

import { HIDDEN } from '../../api/inventory.ts';
import { type Block, type BlockField, type BlockFields, decoded } from '../../base/config-spec.ts';
import { compareText } from '../../base/text.ts';
import { PROGRAM_FIELDS } from '../../system/scripts/config.ts';
import { checksum } from './checksum.ts';

export interface FieldOptions {
  /** True if text, which may contain a password, gets a checksum too. */
  readonly showsText: boolean;
  /** The value of `handler_timeout`. */
  readonly timeoutMs: number;
}

type Sum = readonly [field: string, sum: string];
type Values = Readonly<Record<string, unknown>>;

/** Omits the fields that have their default, so that writing the default makes no difference. */
export function fieldSums(fields: BlockFields, block: Block, options: FieldOptions): Record<string, string> {
  return Object.fromEntries(sumsOf(fields, decoded(fields, block), options));
}

function sumsOf(fields: BlockFields, values: Values, options: FieldOptions): Sum[] {
  const defaults: Values = decoded(fields, new Map());
  return Object.entries(fields).flatMap(([name, field]): Sum[] => {
    const inheritsTimeout = field.defaultText === PROGRAM_FIELDS.timeout.defaultText;
    const value = values[name] ?? (inheritsTimeout ? options.timeoutMs : undefined);
    // A duty's weight exists to differ between hosts.
    if (value === undefined || name === 'weight') return [];
    if (field.type === 'block') {
      const inner = sumsOf(field.fields, value as Values, options);
      const presence: Sum[] = field.optional ? [[name, checksum('')]] : [];
      return [...presence, ...inner.map(([key, sum]): Sum => [`${name}.${key}`, sum])];
    }
    const text = canonical(name, value);
    if (text === canonical(name, defaults[name])) return [];
    return [[name, options.showsText || isPlain(name, field) ? checksum(text) : HIDDEN]];
  });
}

function isPlain(name: string, field: BlockField): boolean {
  if (field.type === 'string') return field.choices !== undefined;
  return name === 'events' || ['bool', 'int', 'number', 'duration', 'amount'].includes(field.type);
}

/** The lists whose order has no effect. */
const SETS = ['events', 'checks', 'voters', 'statuses', 'settings', 'inherit'];

function canonical(name: string, value: unknown): string {
  if (value instanceof Map) return JSON.stringify([...value].sort(([a], [b]) => compareText(a, b)));
  if (!Array.isArray(value) || !SETS.includes(name)) return JSON.stringify(value ?? null);
  return JSON.stringify(value.flatMap((item: string) => item.split(',')).sort());
}
