import { Context, Liquid, LiquidError, UndefinedVariableError } from 'liquidjs';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { runAtOnce, type Steps } from '../../../system/time-slices.ts';
import { BadValueError } from './bad-value.ts';
import { refuseChangedDecimals } from './decimals.ts';
import { evaluate } from './evaluate.ts';
import { FILTERS } from './filters.ts';
import { registerJoiningFilters } from './joining.ts';
import { findFreeNames, keysRead, type NameUse } from './names.ts';
import { OPERATORS, registerNumericFilters } from './numbers.ts';
import { parse } from './parse.ts';
import { replayLoops } from './replay.ts';
import { KnownValues, type TemplateValues } from './values.ts';

/** Maximum template length in characters, about a thousand pages of configuration. */
export const MAX_TEMPLATE_LENGTH = 1 << 20;

const MAX_OUTPUT_LENGTH = 16 << 20;

/**
 * `MAX_RENDER_MS` is the CPU time that every render may use. `MAX_EXTRA_RENDER_MS` is the additional CPU time for a
 * template of the maximum length.
 */
const MAX_RENDER_MS = 2_000;
const MAX_EXTRA_RENDER_MS = 4_000;

/**
 * The maximum length of an error message. A message quotes the failing tag, and that tag can be as long as the
 * template.
 */
const MAX_MESSAGE_LENGTH = 400;

const MAX_NOTES = 10;

/** The memory that one render may use, in the library's own unit, which is roughly bytes. */
const MAX_RENDER_MEMORY = 16 << 20;

/**
 * The tags that templates may use. The list deliberately omits tags that read other files (`include`, `render`,
 * `layout`, `block`) and tags that keep a count across renders.
 */
const TAGS = [
  'assign',
  'break',
  'capture',
  'case',
  'comment',
  'continue',
  'cycle',
  'echo',
  'for',
  'if',
  'liquid',
  'raw',
  'unless',
  '#',
];

const VALUES = ['self', 'members', 'vars', 'settings', 'drained'];
/** The template variables that exist only if the renderer sets `members.provides`. */
const SERVICE_VALUES = ['instances', 'services'];

/** Filters that are not allowed, because they depend on the clock or randomness, or evaluate strings as expressions. */
const REFUSED_FILTERS = /^(?:date|sample|shuffle|.*_exp$|inspect$)/;

/** A parsed and validated template. */
export interface Template {
  /** Pass this to `templateValues`, so that a render repeats little of the previous one. */
  readonly known?: KnownValues;
  readonly readsDrained?: boolean;
  /** False if the template cannot use `only_active`. */
  readonly maySwitch?: boolean;
  /**
   * Renders the template with these values, and returns the resulting text.
   * @throws CodedError `ERR_TEMPLATE` with line and column
   */
  renderInSteps(values: TemplateValues): Steps<string>;
  /** Returns the keys of the cluster settings that the template reads, or undefined if the template may read any key. */
  settingKeys(vars: ReadonlyMap<string, string>): readonly string[] | undefined;
  /** Returns warnings about settings that the template reads in a form that cannot find them. */
  notes?(isSet: (key: string) => boolean): readonly string[];
}

/**
 * Compiles a Liquid template. Templates cannot run code or read files; a template sees only the values that
 * are passed to it. Values are never evaluated as templates. A line that contains only tags produces no
 * output line.
 *
 * @param name the template's name in error messages
 * @throws CodedError `ERR_TEMPLATE` with line and column
 */
export function compileTemplate(name: string, text: string): Template {
  return runAtOnce(compileInSteps(name, text));
}

export function* compileInSteps(name: string, text: string): Steps<Template> {
  if (text.length > MAX_TEMPLATE_LENGTH) {
    throw new CodedError('ERR_TEMPLATE', `${name}: longer than ${MAX_TEMPLATE_LENGTH} characters`);
  }
  refuseFilteredLoops(name, text);
  const engine = newEngine();
  const parsed = yield* explained(name, parse(engine, yield* withoutTagLines(text)));
  const names = yield* explained(name, findFreeNames(parsed, refuseChangedDecimals));
  refuseUnknownNames(name, names);
  yield* replayLoops(engine, parsed);
  const usesServices = names.some((use) => SERVICE_VALUES.includes(use.name));
  const settings = names.find((use) => use.name === 'settings');
  const maxMs = MAX_RENDER_MS + (MAX_EXTRA_RENDER_MS * text.length) / MAX_TEMPLATE_LENGTH;
  function* renderInSteps(all: TemplateValues): Steps<string> {
    // A template that assigns its own variable named `settings` must not see the cluster settings under that name.
    const given = settings === undefined ? withoutSettings(all) : all;
    const values = usesServices && given.instances === undefined ? withoutServices(given) : given;
    const context = new Context(values, engine.options, { sync: true }, { liquid: engine });
    const output = String(
      yield* explained(name, evaluate(engine.renderer.renderTemplates(parsed, context), maxMs)),
    );
    if (output.length <= MAX_OUTPUT_LENGTH) return output;
    throw valueError(
      new CodedError('ERR_TEMPLATE', `${name}: produces more than ${MAX_OUTPUT_LENGTH} characters`),
    );
  }
  return {
    known: new KnownValues(),
    renderInSteps,
    maySwitch: text.includes('only_active'),
    readsDrained: names.some((use) => use.name === 'drained'),
    settingKeys: (vars) => (settings === undefined ? [] : keysRead(settings, vars)),
    notes: (isSet) => dottedKeyNotes(settings?.paths ?? [], isSet),
  };
}

/** A setting is a string, so it has no properties but Liquid's own three, which are a mistake only if such a key exists. */
function dottedKeyNotes(paths: readonly string[], isSet: (key: string) => boolean): readonly string[] {
  return [...new Set(paths)]
    .filter((key) => isSet(key) || !/^[^.]+\.(?:size|first|last)$/.test(key))
    .slice(0, MAX_NOTES)
    .map((key) =>
      shortened(`the template's settings.${key} never reads the setting '${key}'; write settings["${key}"]`),
    );
}

function withoutSettings({ settings: _settings, ...values }: TemplateValues): TemplateValues {
  return Object.assign(Object.create(null) as object, values);
}

/**
 * Makes each use of a service variable an error. Liquid would otherwise treat the variable as nil in `if` and `assign`.
 */
function withoutServices(values: TemplateValues): TemplateValues {
  const guarded = Object.assign(Object.create(null) as object, values);
  for (const variable of SERVICE_VALUES) {
    Object.defineProperty(guarded, variable, {
      get() {
        throw new CodedError(
          'ERR_TEMPLATE',
          `the variable '${variable}' requires 'members.provides'; set that key to a service name or "*"`,
        );
      },
    });
  }
  return guarded;
}

function newEngine(): Liquid {
  const engine = new Liquid({
    strictFilters: true,
    strictVariables: true,
    lenientIf: true,
    operators: OPERATORS,
    ownPropertyOnly: true,
    // Whitespace trimming removes at most one line ending.
    greedy: false,
    // An empty template table keeps the library from searching for files.
    templates: {},
    memoryLimit: MAX_RENDER_MEMORY,
  });
  for (const tag of Object.keys(engine.tags)) if (!TAGS.includes(tag)) delete engine.tags[tag];
  for (const filter of Object.keys(engine.filters)) {
    if (REFUSED_FILTERS.test(filter)) delete engine.filters[filter];
  }
  for (const [filter, work] of Object.entries(FILTERS)) engine.registerFilter(filter, work);
  registerNumericFilters(engine);
  registerJoiningFilters(engine);
  return engine;
}

/** Rejects a filter after `for … in …`, which Liquid would silently ignore. */
function refuseFilteredLoops(name: string, text: string): void {
  const loop = /\{%-?\s*for\s[^%|]*\|/.exec(text);
  if (loop === null) return;
  const line = text.slice(0, loop.index).split('\n').length;
  throw new CodedError(
    'ERR_TEMPLATE',
    `${name}: filters are not allowed in a loop tag, line:${line}; write {% assign list = … | … %} before the loop`,
  );
}

/**
 * Rejects unknown variables. `if`, `assign` and `default` would treat such variables as nil, so a typo could
 * empty the file.
 */
function refuseUnknownNames(name: string, names: readonly NameUse[]): void {
  const unknown = names.find((use) => !VALUES.includes(use.name) && !SERVICE_VALUES.includes(use.name));
  if (unknown === undefined) return;
  const [line, column] = unknown.token.getPosition();
  const problem = shortened(`undefined variable: ${unknown.name}, line:${line}, col:${column}`);
  throw new CodedError('ERR_TEMPLATE', `${name}: ${problem}`);
}

const { raw } = String;

const LINE_START = raw`(?<![^\n])`;
const LINE_END = raw`(?=\r?(?:\n|$))`;
/** Any text within one line that does not contain `%}`. */
const TAG_CONTENT = raw`(?:(?!%\})[^\n])*?`;
/** `{% endif %}` or `{% endif -%}`, but not `{%- endif %}`. Captures the content. */
const TAG = raw`\{%(?!-)(${TAG_CONTENT})-?%\}`;
/**
 * Matches a line that contains only a tag. The pattern avoids the `m` flag, because that flag would make matching take
 * quadratic time on many carriage returns.
 */
const TAG_LINE = new RegExp(raw`${LINE_START}[ \t]*${TAG}[ \t]*${LINE_END}`, 'g');

/** Removes every line that contains only a tag from the template's output. */
function* withoutTagLines(text: string): Steps<string> {
  const parts: string[] = [];
  let copied = 0;
  for (const { 0: line, 1: inside = '', index } of text.matchAll(TAG_LINE)) {
    yield;
    if (/^\s*(?:raw|endraw)\b/.test(inside)) continue;
    parts.push(text.slice(copied, index), `{%-${inside}-%}`);
    copied = index + line.length;
  }
  return parts.join('') + text.slice(copied);
}

function* explained<T>(name: string, work: Steps<T>): Steps<T> {
  try {
    return yield* work;
  } catch (cause) {
    // Keep only the first line, which has the error and its position. The rest is an excerpt of the template.
    const [text = ''] = messageOf(cause).split('\n', 1);
    const error = new CodedError('ERR_TEMPLATE', `${name}: ${shortened(text)}${settingHint(text)}`, {
      cause,
    });
    throw dependsOnValues(cause) ? valueError(error) : error;
  }
}

/** Returns the fix for an error about a missing cluster setting, and an empty string for any other error. */
function settingHint(error: string): string {
  const key = /^undefined variable: settings\.([\w./-]+),/.exec(error)?.[1];
  return key === undefined
    ? ''
    : `; run 'reeve setting set ${key} VALUE', or use the 'default' filter in the template`;
}

/** True if member values can cause this error, as when a filter rejects its input or `vars[m.tags.dc]` is missing. */
function dependsOnValues(error: unknown): boolean {
  if (!LiquidError.is(error)) return false;
  if (error instanceof UndefinedVariableError) return /\[\s*[a-z_]/i.test(error.token.getText());
  return error.name === 'RenderError' && !(error.originalError instanceof CodedError);
}

function valueError(error: CodedError): BadValueError {
  return new BadValueError(
    error,
    `the template cannot be rendered with the member's values: ${error.message}`,
  );
}

/**
 * Shortens a long message by removing the middle. The end of the message is kept, because the end contains
 * the line and column.
 */
function shortened(text: string): string {
  const half = MAX_MESSAGE_LENGTH / 2;
  return text.length <= MAX_MESSAGE_LENGTH ? text : `${text.slice(0, half)}…${text.slice(-half)}`;
}
