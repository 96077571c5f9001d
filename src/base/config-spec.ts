import { parseDuration } from './duration.ts';

/** How configuration keys are described, and the fields of the named things that some of them hold. */

/** What a value may be. Numbers outside `min` and `max`, and texts not among `choices`, are refused. */
export type ValueType =
  | { readonly type: 'string'; readonly choices?: readonly string[] }
  | { readonly type: 'bool' }
  | { readonly type: 'int' | 'number'; readonly min?: number; readonly max?: number }
  /** Milliseconds once decoded. */
  | { readonly type: 'duration'; readonly min?: number }
  /** A count or a percentage (`3`, `"3"`, `"25%"`), kept as text. */
  | { readonly type: 'amount' }
  | { readonly type: 'strings' }
  | { readonly type: 'map' }
  | { readonly type: 'block'; readonly fields: BlockFields }
  | { readonly type: 'blocks'; readonly blocks: BlocksFacts };

/** One field of a block. */
export type BlockField = Exclude<ValueType, { readonly type: 'blocks' }> & {
  /** One line for the reference page. */
  readonly doc: string;
  /** As a file would state it. */
  readonly default?: string | number | boolean | readonly string[];
  /** Shown where a default is worked out, or none is. */
  readonly defaultText?: string;
  /** A block inside the block that is undefined unless it is stated. */
  readonly optional?: true;
};

export type BlockFields = Readonly<Record<string, BlockField>>;

/** One named thing as configured: the fields it states, by name, in their order. */
export type Block = ReadonlyMap<string, BlockValue>;

export type BlockValue = string | number | boolean | readonly string[] | ReadonlyMap<string, string> | Block;

/** What the rows of such a key add to the configuration table. */
export interface BlocksFacts {
  /** What one of them is called in messages: `handler`. */
  readonly noun: string;
  readonly fields: BlockFields;
  /** What is wrong with a whole block of known fields, or undefined. */
  readonly check?: (block: Block) => string | undefined;
}

type ValueOf<F> = F extends { readonly choices: readonly (infer C)[] }
  ? C
  : F extends { readonly type: 'string' | 'amount' }
    ? string
    : F extends { readonly type: 'bool' }
      ? boolean
      : F extends { readonly type: 'strings' }
        ? readonly string[]
        : F extends { readonly type: 'map' }
          ? ReadonlyMap<string, string>
          : number;

/** The values of a block by the names of its fields. */
export type Stated<F extends BlockFields> = {
  readonly [K in keyof F]: F[K] extends { readonly fields: infer I extends BlockFields }
    ? Stated<I> | (F[K] extends { readonly optional: true } ? undefined : never)
    : ValueOf<F[K]> | (F[K] extends { readonly default: unknown } ? never : undefined);
};

/** What a block states, and the defaults of its other fields. */
export function stated<F extends BlockFields>(fields: F, block: Block): Stated<F> {
  const entries = Object.entries(fields).map(([name, field]) => {
    const value = block.get(name);
    if (field.type !== 'block') return [name, value ?? presetOf(field)];
    if (field.optional === true && value === undefined) return [name, undefined];
    return [name, stated(field.fields, value instanceof Map ? (value as Block) : new Map())];
  });
  return Object.fromEntries(entries) as Stated<F>;
}

function presetOf({ type, default: preset }: BlockField): BlockValue | undefined {
  return type === 'duration' && typeof preset === 'string' ? parseDuration(preset) : preset;
}

/** Names whose values nobody should see: in an object of texts anything may be told to a program. */
export const NAMES_A_SECRET = /encrypt|key|auth|secret|token|passw|credential|\bheaders\b/i;

/** The value each type of key holds once decoded. Durations are milliseconds. */
export interface ConfigTypes {
  string: string;
  bool: boolean;
  int: number;
  duration: number;
  strings: readonly string[];
  map: ReadonlyMap<string, string>;
  /** Named things with fields of their own; only files can state them. */
  blocks: ReadonlyMap<string, Block>;
}

export type ConfigType = keyof ConfigTypes;

/**
 * How a later source meets an earlier one (agent.md 9.2):
 * `non-empty` and `non-zero` later values win, `positive` later values win, `true` can never be taken back,
 * `append` and `merge` collect, `last` lets any value that was given win.
 */
export type MergeRule = 'non-empty' | 'non-zero' | 'positive' | 'true' | 'append' | 'merge' | 'last';

interface KeyFacts<T extends ConfigType> {
  readonly type: T;
  readonly default: ConfigTypes[T];
  /** Shown instead of `default` where that is worked out at start. */
  readonly defaultText?: string;
  readonly merge: MergeRule;
  /** The only texts a value may have, besides the empty one that means the default. */
  readonly choices?: readonly string[];
  /** `choices` match in any case. */
  readonly anyCase?: true;
  /** Command-line flag, without its dash. */
  readonly flag?: string;
  /** The flag states the opposite of the key. */
  readonly inverted?: true;
  /** Environment variable that is read. */
  readonly env?: string;
  /** Applied by a reload. */
  readonly reloadable?: true;
  /** A secret: never shown, never logged. */
  readonly masked?: true;
  /** Serf has no such key. */
  readonly own?: true;
  /** What the value is, for help: `addr`, `path`, `key`. */
  readonly hint?: string;
  /** One line for help and the reference page. */
  readonly doc: string;
  /** For `blocks`: what each of them may state. */
  readonly blocks?: BlocksFacts;
}

/**
 * What most keys are: a text or number that an empty one does not replace, a switch that is only ever turned on, a list that
 * grows.
 */
export const TEXT = { type: 'string', default: '', merge: 'non-empty' } as const;
export const NUMBER = { type: 'int', merge: 'non-zero' } as const;
export const PERIOD = { type: 'duration', merge: 'non-zero' } as const;
export const SWITCH = { type: 'bool', default: false, merge: 'true' } as const;
export const SWITCHED_ON = { type: 'bool', default: true, merge: 'last' } as const;
export const LIST = { type: 'strings', default: [] as readonly string[], merge: 'append' } as const;
/** Named things, each by its own name. */
export const BLOCKS = {
  type: 'blocks',
  default: new Map() as ReadonlyMap<string, Block>,
  merge: 'merge',
  reloadable: true,
  own: true,
} as const;

/** One row of the configuration table. */
export type KeySpec = { [T in ConfigType]: KeyFacts<T> }[ConfigType];
