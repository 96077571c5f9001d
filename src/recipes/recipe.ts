// A recipe is a folder of plain files that sets up one renderer, handler or duty.

import { basename, extname, join } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import { nearest } from '../base/suggest.ts';
import { NAME, textMap } from '../base/text.ts';
import { VIEW_STATUSES } from '../events/event.ts';
import { readBytes } from '../system/files/read-text.ts';
import { textOfDataFile } from '../system/files/utf8.ts';
import type {
  Checker,
  JsonObject,
  Recipe,
  RecipeNote,
  RecipeOption,
  RequiredProgram,
} from './recipe-types.ts';

export type * from './recipe-types.ts';

/** The file that makes a folder a recipe. */
export const RECIPE_FILE = 'recipe.json';

/** The size limit for `recipe.json`. A file above this size was probably specified by mistake. */
const MAX_RECIPE_BYTES = 256 << 10;

const OPTION = /^[a-z][a-z0-9_]*$/;

const ADDITIONS = ['recipe_duties', 'checks'];
const KEYS = [
  'summary',
  'lists',
  'options',
  'files',
  'renderer',
  'renderer_with',
  'handler',
  'duty',
  ...ADDITIONS,
  'writable',
  'service',
  'requires',
  'checker',
  'unchecked',
  'notes',
];
const WRITABLE = ['file', 'directory', 'nothing'] as const;
/**
 * The systemd directives that a recipe may extend. If such a directive appears several times, systemd merges the
 * values, so recipes do not conflict.
 */
const SERVICE_DIRECTIVES = [
  'AmbientCapabilities',
  'CapabilityBoundingSet',
  'ReadWritePaths',
  'RestrictAddressFamilies',
  'SupplementaryGroups',
];

/**
 * Reads the recipe in a folder.
 *
 * @throws CodedError `ERR_RECIPE` naming the file and the field
 */
export function readRecipe(folder: string): Recipe {
  const path = join(folder, RECIPE_FILE);
  const wrong = (why: string, cause?: unknown): CodedError =>
    new CodedError('ERR_RECIPE', `${path}: ${why}`, { cause });
  let value: unknown;
  try {
    value = JSON.parse(textOfDataFile(readBytes(path, MAX_RECIPE_BYTES)));
  } catch (error) {
    throw wrong(messageOf(error), error);
  }
  const name = basename(folder);
  if (!NAME.test(name))
    throw wrong(`'${name}' is not a valid name: use up to 64 letters, digits, '_', '-' and '.'`);
  return new Reader(wrong).recipe(name, folder, value);
}

/** Parses and validates one recipe's fields. `wrong` creates the error for an invalid field. */
class Reader {
  readonly #error: (why: string) => CodedError;

  constructor(wrong: (why: string) => CodedError) {
    this.#error = wrong;
  }

  recipe(name: string, folder: string, value: unknown): Recipe {
    const root = this.#object('it', value);
    for (const key of Object.keys(root)) {
      if (KEYS.includes(key)) continue;
      const guess = nearest(key, KEYS);
      throw this.#error(`unknown key '${key}'${guess === undefined ? '' : `, did you mean '${guess}'?`}`);
    }
    const { renderer, handler, duty, checker } = root;
    if (renderer === undefined && handler === undefined && duty === undefined)
      throw this.#error("it has no 'renderer', 'handler' or 'duty'");
    const writable = WRITABLE.find((kind) => kind === (root['writable'] ?? 'directory'));
    if (writable === undefined) throw this.#error(`'writable' must be one of ${WRITABLE.join(', ')}`);
    const options = this.#options(root['options'] ?? {});
    return {
      name,
      folder,
      summary: this.#text('summary', root['summary']),
      lists: this.#lists(root['lists']),
      options,
      files: this.#files(root['files'] ?? {}),
      renderer: renderer === undefined ? undefined : this.#object('renderer', renderer),
      rendererWith: this.#rendererWith(root['renderer_with'] ?? {}, options),
      handler: handler === undefined ? undefined : this.#object('handler', handler),
      duty: duty === undefined ? undefined : this.#object('duty', duty),
      additions: Object.fromEntries(Object.entries(root).filter(([key]) => ADDITIONS.includes(key))),
      writable,
      service: this.#service(root['service'] ?? {}),
      requires: this.#requires(root['requires'] ?? []),
      checker: checker === undefined ? undefined : this.#checker(checker),
      unchecked: checker === undefined ? this.#text('unchecked', root['unchecked']) : '',
      notes: this.#notes(root['notes'] ?? []),
    };
  }

  #rendererWith(value: unknown, options: Recipe['options']): Recipe['rendererWith'] {
    const entries = Object.entries(this.#object('renderer_with', value)).map(([option, keys]) => {
      if (!options.has(option))
        throw this.#error(`'renderer_with' contains '${option}', which is not an option`);
      return [option, this.#object(`renderer_with.${option}`, keys)] as const;
    });
    return new Map(entries);
  }

  #lists(value: unknown): Recipe['lists'] {
    const { statuses, why } = this.#object('lists', value);
    const known = this.#texts('lists.statuses', statuses).map((text) => {
      const status = VIEW_STATUSES.find((candidate) => candidate === text);
      if (status === undefined)
        throw this.#error(`'lists.statuses' contains '${text}', which is not a member status`);
      return status;
    });
    return { statuses: known, why: this.#text('lists.why', why) };
  }

  #options(value: unknown): ReadonlyMap<string, RecipeOption> {
    const options = this.#object('options', value);
    const entries = Object.entries(options).map(([name, fields]) => {
      if (!OPTION.test(name))
        throw this.#error(`'options.${name}': use only lowercase letters, digits and '_'`);
      const option = this.#object(`options.${name}`, fields);
      const { default: preset, list: isList = false } = option;
      if (typeof isList !== 'boolean') throw this.#error(`'options.${name}.list' must be true or false`);
      const defaultWith = textMap(`options.${name}.default_with`, option['default_with'], this.#error);
      const unknown = [...defaultWith.keys()].find((other) => !Object.hasOwn(options, other));
      if (unknown !== undefined)
        throw this.#error(`'options.${name}.default_with' contains '${unknown}', which is not an option`);
      return [
        name,
        {
          what: this.#text(`options.${name}.what`, option['what']),
          grammar: this.#text(`options.${name}.grammar`, option['grammar']),
          default: preset === undefined ? undefined : this.#text(`options.${name}.default`, preset, true),
          defaultWith,
          isList,
        },
      ] as const;
    });
    return new Map(entries);
  }

  /** Parses `files`. Each file needs a different extension, because all files are installed with the same base name. */
  #files(value: unknown): ReadonlyMap<string, string> {
    const files = new Map<string, string>();
    const endings = new Set(['.json', '.recipe']);
    for (const [word, file] of Object.entries(this.#object('files', value))) {
      const path = this.#inside(`files.${word}`, file);
      if (!OPTION.test(word))
        throw this.#error(`'files.${word}': use only lowercase letters, digits and '_'`);
      if (endings.has(extname(path)))
        throw this.#error(`'files.${word}': only one file may end in '${extname(path)}'`);
      endings.add(extname(path));
      files.set(word, path);
    }
    return files;
  }

  #service(value: unknown): Recipe['service'] {
    const entries = Object.entries(this.#object('service', value)).map(([directive, values]) => {
      if (!SERVICE_DIRECTIVES.includes(directive))
        throw this.#error(`'service.${directive}' is not supported; use ${SERVICE_DIRECTIVES.join(', ')}`);
      return [directive, this.#texts(`service.${directive}`, values)] as const;
    });
    return new Map(entries);
  }

  #requires(value: unknown): readonly RequiredProgram[] {
    if (!Array.isArray(value)) throw this.#error("'requires' must be a list");
    return value.map((entry: unknown) => {
      const fields = this.#object('requires', entry);
      return {
        programs: this.#texts('requires.programs', fields['programs']),
        package: this.#text('requires.package', fields['package']),
        when: textMap('requires.when', fields['when'], this.#error),
      };
    });
  }

  #notes(value: unknown): readonly RecipeNote[] {
    if (!Array.isArray(value)) throw this.#error("'notes' must be a list");
    return value.map((entry: unknown) => {
      if (typeof entry === 'string') return { text: entry, unless: undefined };
      const { text, unless } = this.#object('notes', entry);
      return {
        text: this.#text('notes.text', text),
        unless: unless === undefined ? undefined : this.#text('notes.unless', unless),
      };
    });
  }

  #checker(value: unknown): Checker {
    const fields = this.#object('checker', value);
    const { wrap, name } = fields;
    const argv = this.#texts('checker.argv', fields['argv']);
    if (argv.length === 0) throw this.#error("'checker.argv' is empty");
    return {
      argv,
      package: this.#text('checker.package', fields['package']),
      wrap: wrap === undefined ? undefined : this.#inside('checker.wrap', wrap),
      name: name === undefined ? undefined : this.#inside('checker.name', name),
    };
  }

  #object(where: string, value: unknown): JsonObject {
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as JsonObject;
    throw this.#error(`${where === 'it' ? where : `'${where}'`} must be an object`);
  }

  #text(where: string, value: unknown, mayBeEmpty = false): string {
    if (typeof value === 'string' && (mayBeEmpty || value !== '')) return value;
    throw this.#error(`'${where}' must be a string`);
  }

  #texts(where: string, value: unknown): readonly string[] {
    if (Array.isArray(value) && value.every((item) => typeof item === 'string')) return value as string[];
    throw this.#error(`'${where}' must be a list of strings`);
  }

  /** Validates that the value is a path inside the recipe's folder. */
  #inside(where: string, value: unknown): string {
    const path = this.#text(where, value);
    if (/^[A-Za-z0-9_][A-Za-z0-9_./-]*$/.test(path) && !path.split('/').includes('..')) return path;
    throw this.#error(`'${where}' must be the path of a file in the recipe's folder`);
  }
}
