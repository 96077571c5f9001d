// The parsed form of a recipe's `recipe.json`.

import type { MemberStatus } from '../events/event.ts';

export type JsonValue =
  string | number | boolean | null | readonly JsonValue[] | { readonly [key: string]: JsonValue };

export type JsonObject = Readonly<Record<string, JsonValue>>;

/** Something an operator may set with `-set NAME=VALUE`. */
export interface RecipeOption {
  readonly what: string;
  /** The allowed values: `path`, `command`, `number`, the name of a renderer grammar, or `/REGEXP/`. */
  readonly grammar: string;
  /** The default value. Undefined if the option is required; empty if the recipe works without the option. */
  readonly default: string | undefined;
  /**
   * Defaults that depend on other options. Each key names another option. If that option is set, the entry's value is
   * the default. The first matching entry wins.
   */
  readonly defaultWith?: ReadonlyMap<string, string>;
  /** True if the value is a comma-separated list. The grammar then applies to each item. */
  readonly isList?: boolean;
}

/** A program that a recipe's scripts run. */
export interface RequiredProgram {
  /** The names of the programs that can do the job. Any one of these programs is enough. */
  readonly programs: readonly string[];
  /** The Debian package to install if none of the `programs` is present. */
  readonly package: string;
  /**
   * Maps option names to grammars. The program is required only if the value of every listed option matches that
   * option's grammar.
   */
  readonly when: ReadonlyMap<string, string>;
}

/**
 * A note for the operator, in which `$option` is replaced by the option's value. The note is hidden if the option named
 * by `unless` is set.
 */
export interface RecipeNote {
  readonly text: string;
  readonly unless: string | undefined;
}

export interface Checker {
  /**
   * The checker's command. Placeholders: `{staged}` (the rendered file), `{wrap}` (the `wrap` file), `{work}` (an empty
   * directory) and `{folder}` (the recipe's folder).
   */
  readonly argv: readonly string[];
  readonly package: string;
  /**
   * The name of a wrapper file in the recipe. The wrapper includes the rendered file, and the checker validates the
   * wrapper. The wrapper may use the placeholders `{staged}` and `{work}`.
   */
  readonly wrap: string | undefined;
  /** The file name that the checker program requires. Defaults to the name of the target file. */
  readonly name: string | undefined;
}

export interface Recipe {
  readonly name: string;
  readonly folder: string;
  /** A one-line description for recipe lists. */
  readonly summary: string;
  readonly lists: { readonly statuses: readonly MemberStatus[]; readonly why: string };
  readonly options: ReadonlyMap<string, RecipeOption>;
  /**
   * The files to install. Each key is a placeholder, such as `$template`. The placeholder stands for the path at which
   * the file is installed.
   */
  readonly files: ReadonlyMap<string, string>;
  /** The configuration that the recipe adds, with `$OPTION` and `$FILE` placeholders. */
  readonly renderer: JsonObject | undefined;
  /**
   * Maps an option's name to renderer fields. If that option has a value, these fields replace the fields of the
   * same name in `renderer`.
   */
  readonly rendererWith: ReadonlyMap<string, JsonObject>;
  readonly handler: JsonObject | undefined;
  readonly duty: JsonObject | undefined;
  /** Further configuration that the recipe adds: the values of the keys `recipe_duties` and `checks`. */
  readonly additions: JsonObject;
  /**
   * The path that a sandboxed agent must be allowed to write: only the target file, the target's directory, or no path.
   */
  readonly writable: 'file' | 'directory' | 'nothing';
  /** The values that the recipe's systemd drop-in adds, by directive. A value may be an `$OPTION` placeholder. */
  readonly service: ReadonlyMap<string, readonly string[]>;
  readonly requires: readonly RequiredProgram[];
  readonly checker: Checker | undefined;
  /** The reason why the recipe has no checker program. */
  readonly unchecked: string;
  /** One-time manual steps that are needed before the file takes effect. */
  readonly notes: readonly RecipeNote[];
}
