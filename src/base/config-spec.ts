// Types that describe configuration keys and the fields of named blocks, such as handlers.

import { parseDuration } from './duration.ts';

/** The type of a value. Numbers outside `min` and `max`, and strings not in `choices`, are rejected. */
export type ValueType =
  | { readonly type: 'string'; readonly choices?: readonly string[] }
  | { readonly type: 'bool' }
  | { readonly type: 'int' | 'number'; readonly min?: number; readonly max?: number }
  /** A duration, decoded to milliseconds. */
  | { readonly type: 'duration'; readonly min?: number }
  /** A count or a percentage (`3`, `"3"`, `"25%"`), kept as text. */
  | { readonly type: 'amount' }
  | { readonly type: 'strings' }
  /**
   * Either a command string for `/bin/sh -c`, or a program with its arguments. Both forms are decoded to a list of
   * arguments.
   */
  | { readonly type: 'command' }
  | { readonly type: 'map' }
  | { readonly type: 'block'; readonly fields: BlockFields }
  | { readonly type: 'blocks'; readonly blocks: BlocksFacts };

export type BlockField = Exclude<ValueType, { readonly type: 'blocks' }> & {
  readonly doc: string;
  /** The default value, written as it would be in a configuration file. */
  readonly default?: string | number | boolean | readonly string[];
  /** The text that the reference page shows as the default. Used if the default is computed or absent. */
  readonly defaultText?: string;
  /** The text that the reference page shows as the type. Used if the field accepts only some values of `type`. */
  readonly typeText?: string;
  /** Marks a nested block as optional. The block's value is undefined unless the block is configured. */
  readonly optional?: true;
};

export type BlockFields = Readonly<Record<string, BlockField>>;

/** One named block, such as a handler. Maps the name of each configured field to its value, in source order. */
export type Block = ReadonlyMap<string, BlockValue>;

export type BlockValue = string | number | boolean | readonly string[] | ReadonlyMap<string, string> | Block;

export interface BlocksFacts {
  /** The word that messages use for this kind of block, such as `handler`. */
  readonly noun: string;
  readonly fields: BlockFields;
  /** Validates a block as a whole, after each field has passed validation. Returns an error message or undefined. */
  readonly check?: (block: Block) => string | undefined;
}

type ValueOf<F> = F extends { readonly choices: readonly (infer C)[] }
  ? C
  : F extends { readonly type: 'string' | 'amount' }
    ? string
    : F extends { readonly type: 'bool' }
      ? boolean
      : F extends { readonly type: 'strings' | 'command' }
        ? readonly string[]
        : F extends { readonly type: 'map' }
          ? ReadonlyMap<string, string>
          : number;

/** The type of a decoded block: an object with one property for each field in `F`. */
export type Decoded<F extends BlockFields> = {
  readonly [K in keyof F]: F[K] extends { readonly fields: infer I extends BlockFields }
    ? Decoded<I> | (F[K] extends { readonly optional: true } ? undefined : never)
    : ValueOf<F[K]> | (F[K] extends { readonly default: unknown } ? never : undefined);
};

/** Converts a block to an object. Fields that the block does not set get their default values. */
export function decoded<F extends BlockFields>(fields: F, block: Block): Decoded<F> {
  const entries = Object.entries(fields).map(([name, field]) => {
    const value = block.get(name);
    if (field.type !== 'block') return [name, value ?? presetOf(field)];
    if (field.optional === true && value === undefined) return [name, undefined];
    return [name, decoded(field.fields, value instanceof Map ? (value as Block) : new Map())];
  });
  return Object.fromEntries(entries) as Decoded<F>;
}

function presetOf({ type, default: preset }: BlockField): BlockValue | undefined {
  return type === 'duration' && typeof preset === 'string' ? parseDuration(preset) : preset;
}

/** Matches key names that suggest a secret. In a string map, the values of such keys must be masked. */
export const NAMES_A_SECRET = /encrypt|key|auth|secret|token|passw|credential|\bheaders\b/i;

/** The decoded type for each type of configuration key. Durations are decoded to milliseconds. */
export interface ConfigTypes {
  string: string;
  bool: boolean;
  int: number;
  duration: number;
  strings: readonly string[];
  map: ReadonlyMap<string, string>;
  /** Named blocks, each with its own fields. Blocks can be set only in configuration files. */
  blocks: ReadonlyMap<string, Block>;
}

export type ConfigType = keyof ConfigTypes;

/**
 * How a value from a later configuration source combines with a value from an earlier source (agent.md 9.2). With
 * `non-empty`, `non-zero` and `positive`, the later value wins if it meets that condition. With `true`, a key that any
 * source sets to true stays true. With `append` and `merge`, the values of all sources are combined. With `last`, the
 * later value always wins.
 */
export type MergeRule = 'non-empty' | 'non-zero' | 'positive' | 'true' | 'append' | 'merge' | 'last';

interface KeyFacts<T extends ConfigType> {
  readonly type: T;
  readonly default: ConfigTypes[T];
  /** Shown instead of `default` if the default is computed at startup. */
  readonly defaultText?: string;
  readonly merge: MergeRule;
  /** The allowed values. The empty string is also allowed and selects the default. */
  readonly choices?: readonly string[];
  /** True if `choices` are case-insensitive. */
  readonly anyCase?: true;
  /** Command-line flag, without its dash. */
  readonly flag?: string;
  /** True if the flag sets the key to the opposite of the flag's value. */
  readonly inverted?: true;
  readonly env?: string;
  readonly reloadable?: true;
  /** True if the value is a secret, which is never shown or logged. */
  readonly masked?: true;
  /** Marks a key that exists in reeve but not in Serf. */
  readonly own?: true;
  /** The placeholder that the help text shows for the value, such as `addr`, `path` or `key`. */
  readonly hint?: string;
  /** One line for help and the reference page. */
  readonly doc: string;
  readonly blocks?: BlocksFacts;
}

/**
 * Presets for common kinds of configuration key. An empty string or a zero does not override a value from an earlier
 * source. A `SWITCH` can only be turned on. Lists from all sources are concatenated.
 */
export const TEXT = { type: 'string', default: '', merge: 'non-empty' } as const;
export const NUMBER = { type: 'int', merge: 'non-zero' } as const;
export const PERIOD = { type: 'duration', merge: 'non-zero' } as const;
export const SWITCH = { type: 'bool', default: false, merge: 'true' } as const;
export const SWITCHED_ON = { type: 'bool', default: true, merge: 'last' } as const;
export const LIST = { type: 'strings', default: [] as readonly string[], merge: 'append' } as const;
export const BLOCKS = {
  type: 'blocks',
  default: new Map() as ReadonlyMap<string, Block>,
  merge: 'merge',
  reloadable: true,
  own: true,
} as const;

export type KeySpec = { [T in ConfigType]: KeyFacts<T> }[ConfigType];

/** Configuration keys by name. Names are lowercase, and a dot denotes a nested object. */
export type KeyTable = Readonly<Record<string, KeySpec>>;

/** The decoded value of each key in the table `T`. */
export type ValuesOf<T extends KeyTable> = { readonly [K in keyof T]: ConfigTypes[T[K]['type']] };
