// Turns an operator's choices into the configuration of a recipe.

import { extname, join, resolve } from 'node:path';
import { CodedError } from '../base/errors.ts';
import { nearest } from '../base/suggest.ts';
import { GRAMMARS, type Grammar, grammarOf } from '../features/render/template/grammar.ts';
import type { JsonObject, JsonValue, Recipe, RecipeOption, RequiredProgram } from './recipe.ts';

/** An operator's choices: the option values, and the member tags to use instead of the recipe's default tags. */
export interface Choice {
  readonly values: ReadonlyMap<string, string>;
  /** The tags that select members. If undefined, the recipe's own tags apply. */
  readonly tags: ReadonlyMap<string, string> | undefined;
  /**
   * Template variables that `recipe add` derived from the target. For an adopted section, `adopted` is its name, and
   * `missing` is the command that adopts it again. `reload_wrapper` is a JSON list of words to put before the reload command.
   * So is `socket_wrapper`, for the commands that use the admin socket.
   */
  readonly learned?: ReadonlyMap<string, string> | undefined;
}

/** A word without quotes or other shell syntax, such as `--config={target}`. */
const PLAIN_WORD = /[^\s'"`$\\;|&<>*?()]+/.source;
/** `systemctl reload haproxy` */
const PLAIN_WORDS = new RegExp(`^${PLAIN_WORD}(?: ${PLAIN_WORD})*$`);

/** A program and its arguments, separated by single spaces. The renderer fills in placeholders such as `{target}`. */
const COMMAND: Grammar = {
  means: 'a program and its arguments without quotes or other shell syntax',
  test: (text) => PLAIN_WORDS.test(text),
};

/**
 * Any absolute path of printable characters. The path is used only in the configuration and as a program
 * argument.
 */
const PATH: Grammar = {
  means: 'a file path that contains only printable characters',
  test: (text) => /^\/[^\p{C}\p{Zl}\p{Zp}]+$/u.test(text),
};

/** Matches a placeholder, `$word` or `$word?`. With `?`, the JSON key is removed if the value is empty. */
const PLACEHOLDER = /^\$([a-z][a-z0-9_]*)(\?)?$/;

/** Matches `{$word}`, a placeholder inside a longer string or a JSON key. */
const EMBEDDED_PLACEHOLDER = /\{\$([a-z][a-z0-9_]*)\}/g;

/**
 * Returns the validated value of every option, using defaults for options that were not set.
 * @throws CodedError `ERR_RECIPE_OPTION` naming the option and its allowed values
 */
export function optionValues(recipe: Recipe, { values }: Choice): ReadonlyMap<string, string> {
  for (const name of values.keys()) {
    if (recipe.options.has(name)) continue;
    const known = [...recipe.options.keys()];
    const guess = nearest(name, known);
    const hint = guess === undefined ? `it has ${known.join(', ') || 'none'}` : `did you mean '${guess}'?`;
    throw new CodedError('ERR_RECIPE_OPTION', `recipe ${recipe.name} has no option '${name}'; ${hint}`);
  }
  const chosen = (name: string): string => values.get(name) ?? recipe.options.get(name)?.default ?? '';
  return new Map(
    [...recipe.options].map(([name, option]) => {
      const [other = '', text] =
        [...(option.defaultWith ?? [])].find(([otherName]) => chosen(otherName) !== '') ?? [];
      // A default of the form `$other` copies the value of the option `other`, if that value is valid for this option.
      const copy = (): string | undefined => [chosen(other)].find(optionGrammar(name, option.grammar).test);
      const preset = text === `$${other}` ? copy() : text;
      return [name, optionValue(recipe, name, option, values.get(name) ?? preset)];
    }),
  );
}

function optionValue(recipe: Recipe, name: string, option: RecipeOption, given: string | undefined): string {
  const text = given ?? option.default;
  if (text === undefined) {
    throw new CodedError(
      'ERR_RECIPE_OPTION',
      `recipe ${recipe.name} needs '${name}' (${option.what}): give it with -set ${name}=…`,
    );
  }
  if (text === '' && (option.default === '' || mayBeEmpty(recipe, name))) return '';
  if (option.isList !== true) return validItem(recipe, name, option, text);
  return text
    .split(',')
    .map((item) => validItem(recipe, name, option, item.trim()))
    .join(',');
}

/** Validates the value of an option, or one item of a list. A relative path becomes absolute. */
function validItem(recipe: Recipe, name: string, option: RecipeOption, text: string): string {
  const isPath = option.grammar === 'path';
  const value = isPath && text !== '' ? resolve(text) : text;
  const { means, test } = optionGrammar(name, option.grammar);
  if (test(value)) return value;
  throw new CodedError(
    'ERR_RECIPE_OPTION',
    `recipe ${recipe.name}: '${name}' ${option.isList === true ? 'contains' : 'is'} ${JSON.stringify(text)}, which is not ${means}`,
  );
}

/** True if an option may be empty, which is the case if the recipe uses the option only in the form `$word?`. */
function mayBeEmpty(recipe: Recipe, name: string): boolean {
  const { renderer, rendererWith, handler, duty, additions, service } = recipe;
  const uses = [renderer, ...rendererWith.values(), handler, duty, additions, ...service.values()]
    .flatMap((block) => [...textsIn(block)])
    .flatMap((text) => {
      const [, word, mark] = PLACEHOLDER.exec(text) ?? [];
      return word === name ? [mark] : [];
    });
  return uses.length > 0 && uses.every((mark) => mark !== undefined);
}

function* textsIn(value: JsonValue | undefined): Generator<string> {
  if (typeof value === 'string') yield value;
  else if (typeof value === 'object' && value !== null) {
    for (const item of Object.values(value) as JsonValue[]) yield* textsIn(item);
  }
}

function optionGrammar(name: string, grammar: string): Grammar {
  if (grammar === 'path') return PATH;
  if (grammar === 'number') return GRAMMARS.integer;
  return grammar === 'command' ? COMMAND : grammarOf(name, grammar);
}

/** Returns the manual steps that the operator must still perform, given the chosen options. */
export function notesOf(recipe: Recipe, choice: Choice): readonly string[] {
  // An adopted section is already in use.
  if (choice.learned?.has('adopted')) return [];
  const values = optionValues(recipe, choice);
  return recipe.notes
    .filter(({ unless }) => unless === undefined || (values.get(unless) ?? '') === '')
    .map(({ text }) =>
      text.replace(/\$([a-z][a-z0-9_]*)/g, (found, word: string) => values.get(word) ?? found),
    );
}

/** Returns the programs that the recipe's scripts run, given the chosen options. */
export function requiredPrograms(recipe: Recipe, choice: Choice): readonly RequiredProgram[] {
  const values = optionValues(recipe, choice);
  return recipe.requires.filter(({ when }) =>
    [...when].every(([name, grammar]) => optionGrammar(name, grammar).test(values.get(name) ?? '')),
  );
}

/** Returns the values that the recipe adds to each systemd directive, given the chosen options. */
export function serviceDirectives(
  recipe: Recipe,
  choice: Choice,
  targetGroup: string,
): ReadonlyMap<string, readonly string[]> {
  const words = new Map([['target_group', targetGroup], ...optionValues(recipe, choice)]);
  return new Map(
    [...recipe.service].map(([directive, values]) => [
      directive,
      (filled(recipe, values, words) as readonly JsonValue[]).map(String).filter((value) => value !== ''),
    ]),
  );
}

/** Returns the path at which a recipe's file is installed under `name`, such as `/etc/reeve/hosts.liquid`. */
export function installedPath(directory: string, name: string, file: string): string {
  return join(directory, name + extname(file));
}

export interface FragmentRequest {
  readonly recipe: Recipe;
  readonly name: string;
  /** The absolute path of the directory in which the recipe's files are installed. */
  readonly directory: string;
  readonly choice: Choice;
}

/**
 * The configuration that a recipe adds, as an object.
 *
 * @throws CodedError `ERR_RECIPE_OPTION` or `ERR_RECIPE`
 */
export function fragmentOf({ recipe, name, directory, choice }: FragmentRequest): JsonObject {
  const words = new Map([['adopted', choice.learned?.get('adopted') ?? ''], ...optionValues(recipe, choice)]);
  for (const [word, file] of recipe.files) words.set(word, installedPath(directory, name, file));
  const fill = (block: JsonObject | undefined): JsonObject | undefined =>
    block === undefined ? undefined : (filled(recipe, block, words) as JsonObject);
  const replaced = [...recipe.rendererWith].flatMap(([option, keys]) =>
    words.get(option) ? Object.entries(keys) : [],
  );
  const renderer = fill(recipe.renderer && { ...recipe.renderer, ...Object.fromEntries(replaced) });
  const handler = fill(recipe.handler);
  const duty = fill(recipe.duty);
  if (duty !== undefined && choice.tags !== undefined) {
    throw new CodedError(
      'ERR_RECIPE_OPTION',
      `recipe ${recipe.name} does not select members by tag; only members that install it take part. Omit -tag`,
    );
  }
  return {
    ...(renderer && {
      renderers: { [name]: selecting(withLearned(renderer, choice), choice, recipe.lists.statuses) },
    }),
    ...(handler && { handlers: { [name]: selecting(handler, choice, undefined) } }),
    ...(duty && { duties: { [name]: duty } }),
    ...fill(recipe.additions),
  };
}

function withLearned(renderer: JsonObject, { learned }: Choice): JsonObject {
  if (learned === undefined) return renderer;
  const {
    missing,
    socket_wrapper,
    reload_wrapper: wrapper = socket_wrapper,
    ...vars
  } = Object.fromEntries(learned);
  const { reload } = renderer;
  return {
    ...renderer,
    vars: { ...(renderer['vars'] as JsonObject), ...vars },
    ...(wrapper !== undefined &&
      isList(reload) && { reload: [...(JSON.parse(wrapper) as string[]), ...reload] }),
    ...(missing !== undefined && { block: { comment: '#', missing } }),
  };
}

/**
 * Adds the member filter to a configuration block. Tags that the operator chose override the tags in the recipe's
 * `members` field.
 */
function selecting(block: JsonObject, { tags }: Choice, statuses: readonly string[] | undefined): JsonObject {
  const members = (block['members'] ?? {}) as JsonObject;
  const chosen = {
    ...(statuses && { statuses }),
    ...members,
    ...(tags && { tags: Object.fromEntries(tags) }),
  };
  if (Object.keys(chosen).length === 0) return block;
  const { template, target, ...rest } = block;
  return {
    ...(template !== undefined && { template }),
    ...(target !== undefined && { target }),
    members: chosen,
    ...without(rest, 'members'),
  };
}

function without(block: JsonObject, key: string): JsonObject {
  return Object.fromEntries(Object.entries(block).filter(([name]) => name !== key));
}

/** Replaces placeholders with their values. Returns undefined if the value is empty and its JSON key must be removed. */
function filled(recipe: Recipe, value: JsonValue, words: ReadonlyMap<string, string>): JsonValue | undefined {
  if (typeof value === 'string') return filledText(recipe, value, words);
  if (typeof value !== 'object' || value === null) return value;
  if (isList(value)) {
    return value.flatMap((item) => {
      const filledItem = filled(recipe, item, words);
      if (filledItem === undefined) return [];
      return isList(filledItem) ? filledItem : [filledItem];
    });
  }
  const entries = Object.entries(value).map(
    ([key, item]) => [embed(key, words), filled(recipe, item, words)] as const,
  );
  return Object.fromEntries(entries.filter(([, item]) => item !== undefined)) as JsonObject;
}

function filledText(recipe: Recipe, text: string, words: ReadonlyMap<string, string>): JsonValue | undefined {
  const [, word, mayBeEmpty] = PLACEHOLDER.exec(text) ?? [];
  if (word === undefined) return embed(text, words);
  const value = words.get(word);
  if (value === undefined) {
    throw new CodedError(
      'ERR_RECIPE',
      `recipe ${recipe.name}: '$${word}' is not one of its options or files`,
    );
  }
  if (value === '' && mayBeEmpty !== undefined) return undefined;
  const option = recipe.options.get(word);
  if (option?.isList !== true) return jsonOf(value, option?.grammar);
  return value === '' ? [] : value.split(',').map((item) => jsonOf(item, option.grammar));
}

/**
 * Replaces each known `{$word}` with its value. Unknown words stay unchanged, because such words may be shell
 * variables.
 */
function embed(text: string, words: ReadonlyMap<string, string>): string {
  return text.replace(EMBEDDED_PLACEHOLDER, (found, word: string) => words.get(word) ?? found);
}

function jsonOf(value: string, grammar: string | undefined): JsonValue {
  if (grammar === 'number') return Number(value);
  return grammar === 'command' ? value.split(' ') : value;
}

function isList(value: JsonValue | undefined): value is readonly JsonValue[] {
  return Array.isArray(value);
}
