// Finds the module handlers that Node.js could not load at their first event. No module is run.

import { readFileSync, realpathSync } from 'node:fs';
import { extname, resolve, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { CodedError } from '../../../base/errors.ts';
import { tryOr } from '../../../base/try-or.ts';
import { readText } from '../../../system/files/read-text.ts';
import { filesOnShares } from '../../../system/files/share-mounts.ts';
import type {
  ModuleFormat,
  ModuleParser,
  ModuleSource,
  ParsedModule,
} from '../../../system/module-parser.ts';
import { probeShares } from '../../../system/programs/shares.ts';
import type { AgentConfig } from '../config.ts';

/** Larger files, and further files of one handler, are not checked. */
const MAX_SOURCE_BYTES = 16 << 20;
const MAX_FILES = 256;
const MAX_SHARE_WAIT_MS = 1_000;

/** Matches `.js` and `.ts`, and captures the `m` or `c` of `.mjs` or `.cts`, and the language. */
const EXTENSION = /^\.([mc]?)(js|ts)$/;
const RELATIVE_OR_ABSOLUTE = /^\.{0,2}\//;

/** Returns an error for each module that has a syntax error, or imports a file with one. Packages are not checked. */
export async function moduleSyntaxErrors({ serfEntries }: AgentConfig): Promise<readonly CodedError[]> {
  const modules = new Set(serfEntries.filter(({ kind }) => kind === 'module').map(({ command }) => command));
  if (modules.size === 0 || (await probeShares(filesOnShares([...modules]), MAX_SHARE_WAIT_MS))) return [];
  const { ModuleParser } = await import('../../../system/module-parser.ts');
  await using parser = new ModuleParser();
  const errors: CodedError[] = [];
  try {
    for (const module of modules) {
      const problem = await firstProblem(parser, resolve(module));
      if (problem === undefined) continue;
      const text = `module '${module}' cannot be loaded, so it would fail for every event: ${problem}. Correct the file, or remove the handler`;
      errors.push(new CodedError('ERR_HANDLER_MODULE', text));
    }
  } catch {
    // A host that cannot start a worker, for example for lack of memory, must still be able to reload.
  }
  return errors;
}

async function firstProblem(parser: ModuleParser, entry: string): Promise<string | undefined> {
  const paths = new Set([entry]);
  for (const path of paths.values().take(MAX_FILES)) {
    // A missing file may still be installed before the first event.
    const file = tryOr(() => realpathSync(path), undefined);
    const source = file && tryOr(() => sourceOf(file), undefined);
    if (!source) continue;
    if (source.isTypeScript && file.split(sep).includes('node_modules'))
      return `${file}: Node.js does not strip types below node_modules`;
    const parsed: ParsedModule = await parser.parse(source);
    if ('reason' in parsed) return `${file}${parsed.line ? `:${parsed.line}` : ''}: ${parsed.reason}`;
    for (const specifier of parsed.imports.filter((text) => RELATIVE_OR_ABSOLUTE.test(text)))
      paths.add(tryOr(() => fileURLToPath(new URL(specifier, pathToFileURL(file))), file));
  }
  return undefined;
}

function sourceOf(file: string): ModuleSource | undefined {
  const [, prefix, language] = EXTENSION.exec(extname(file)) ?? [];
  if (language === undefined) return undefined;
  const text = readText(file, MAX_SOURCE_BYTES);
  return { text, isTypeScript: language === 'ts', formats: formatsOf(file, prefix) };
}

function formatsOf(file: string, prefix: string | undefined): readonly ModuleFormat[] {
  if (prefix === 'm') return ['module'];
  if (prefix === 'c') return ['commonjs'];
  // The bundle replaces imports of this module with a stub.
  const { findPackageJSON } = process.getBuiltinModule('node:module');
  const type = tryOr(
    () => JSON.parse(readFileSync(findPackageJSON(pathToFileURL(file)) ?? '', 'utf8')).type,
    undefined,
  );
  return type === 'module' || type === 'commonjs' ? [type] : ['module', 'commonjs'];
}
