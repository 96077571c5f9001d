import { type Diagnostic, excerpt, positionText, withHint } from '../../../agent/config/read/diagnostic.ts';
import type { SourceFile } from '../../../agent/config/read/file.ts';
import { flagsForPaths } from '../../../agent/config/read/flags.ts';
import type { Inspection } from '../../../agent/inspect/inspect.ts';
import { DEFAULT_CONFIG_DIR, hasServiceUnit } from '../../../system/systemd/installed-unit.ts';
import type { CommandContext } from '../../command.ts';
import type { FlagTable, GivenFlag } from '../../flags.ts';
import { wantsColours } from '../../screen.ts';
import { type Palette, palette } from '../../style.ts';
import { runFlags } from '../run.ts';

interface Terminal {
  readonly columns?: number;
}

const NARROW_COLUMNS = 80;
/** Maximum width of a quoted source line, even on a wider terminal. */
const MAX_COLUMNS = 160;

/** A file with a check's headers gets no excerpt, because no pattern finds their values in broken syntax. */
const HAS_HEADERS = /header|authorization/i;
/** These commands may contain secrets, and the package writes the output of `config check` to the log of an upgrade. */
const HAS_COMMANDS = /event_handlers|exec:/i;

function columnsOf(stream: Terminal): number {
  return Math.min(Math.max(stream.columns ?? NARROW_COLUMNS, NARROW_COLUMNS / 2), MAX_COLUMNS);
}

/** Prints every diagnostic on stderr. */
export function showDiagnostics(
  { faults: diagnostics, files }: Pick<Inspection, 'faults' | 'files'>,
  { out, env }: CommandContext,
): void {
  const paint = palette(wantsColours(env, process.stderr));
  const width = columnsOf(process.stderr);
  for (const diagnostic of diagnostics)
    out.error(`${diagnosticLines(diagnostic, files, paint, width).join('\n')}\n`);
}

function diagnosticLines(
  diagnostic: Diagnostic,
  files: readonly SourceFile[],
  paint: Palette,
  width: number,
): string[] {
  const where = diagnostic.place === undefined ? diagnostic.source : positionText(diagnostic.place);
  const head = where === undefined ? '' : `${paint.bold(where)}: `;
  const lines = [head + withHint(paint.red(diagnostic.text), diagnostic.hint)];
  const { place } = diagnostic;
  const file = files.find(({ path }) => path === place?.path);
  if (place === undefined || file === undefined || file.text.trim() === '') return lines;
  if (HAS_HEADERS.test(file.text) || (!process.stderr.isTTY && HAS_COMMANDS.test(file.text))) return lines;
  const gutter = String(place.line).length + 5;
  const shown = excerpt(file.text, place, width - gutter);
  const pointer = shown.at(-1) ?? '';
  const source = shown.slice(0, -1).map((line) => `  ${paint.dim(line)}`);
  const caret = pointer.replace(/\^+$/, (carets) => paint.red(carets));
  return [...lines, ...source, `  ${caret}`];
}

export function diagnosticRecord({
  code,
  text,
  hint,
  place,
  source,
}: Diagnostic): Readonly<Record<string, string | number>> {
  return {
    code,
    text,
    ...(hint !== undefined && { hint }),
    ...(place !== undefined && { file: place.path, line: place.line, column: place.column }),
    ...(source !== undefined && { source }),
  };
}

/** The `config` commands accept this flag in addition to those of `run`, and files as arguments. */
export const JSON_FLAG = {
  json: { type: 'boolean', describe: 'Print JSON.' },
} as const satisfies FlagTable;

export function configFlags<F extends FlagTable>(own: F): F & FlagTable {
  return { ...runFlags(), ...own };
}

/**
 * Builds the equivalent arguments for `run`. Each file argument is treated like a `-config-file` flag, and is read
 * after the files that flags specify. With no flags and no files, the installed service's configuration is used.
 */
export function configArguments(
  given: readonly GivenFlag[],
  paths: readonly string[],
  own: FlagTable,
  { out }: Pick<CommandContext, 'out'>,
): readonly GivenFlag[] {
  const words = [...given.filter(({ name }) => !Object.hasOwn(own, name)), ...flagsForPaths(paths)];
  if (words.length > 0 || !hasServiceUnit()) return words;
  out.error(`The service reads ${DEFAULT_CONFIG_DIR}:`);
  return flagsForPaths([DEFAULT_CONFIG_DIR]);
}
