// Installs a recipe in a configuration directory.

import { existsSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CodedError, messageOf } from '../base/errors.ts';
import { makeDirectories } from '../base/make-directories.ts';
import { NAME } from '../base/text.ts';
import { codeOf } from '../system/errors.ts';
import { replaceFile } from '../system/files/files.ts';
import { recipeFile } from './files.ts';
import { type Choice, fragmentOf, installedPath, optionValues } from './options.ts';
import type { JsonObject, JsonValue, Recipe } from './recipe.ts';
import { digest, type Installed, readRecord, recordPath, recordText } from './record.ts';

export type InstallState =
  | 'new'
  /** The file already has the new content. */
  | 'same'
  /** The file is unchanged since `recipe add` wrote it. */
  | 'ours'
  /** The file was edited after `recipe add` wrote it. */
  | 'edited'
  /** The file was not written by a recipe. */
  | 'foreign';

export interface PlannedFile {
  readonly path: string;
  readonly what: string;
  /** Undefined if the file is to be removed. */
  readonly bytes: Buffer | undefined;
  readonly mode: number;
  readonly standing: InstallState;
  readonly present: Buffer | undefined;
}

export interface InstallPlan {
  readonly recipe: Recipe;
  readonly name: string;
  readonly directory: string;
  /**
   * The files in the order they are written. The configuration file is written last, so that the
   * configuration never refers to a missing file.
   */
  readonly files: readonly PlannedFile[];
  readonly fragment: JsonObject;
  readonly fragmentPath: string;
  /** The file that the recipe keeps up to date. Empty for a handler that has no target file. */
  readonly target: string;
}

export interface InstallRequest {
  readonly recipe: Recipe;
  /** The recipe's name or folder, as the user gave it. */
  readonly source: string;
  readonly name: string;
  /** The absolute path of the configuration directory. */
  readonly directory: string;
  readonly choice: Choice;
  /** Additional files for other programs, such as a systemd drop-in. A file without `text` is removed. */
  readonly extra?: readonly ExtraFile[];
}

export interface ExtraFile {
  readonly path: string;
  readonly what: string;
  readonly text?: string | undefined;
}

const MODE = 0o644;
const MODE_OF_PROGRAMS = 0o755;

/**
 * Determines which files an installation would write, and the current state of each file. Writes nothing.
 * @throws CodedError `ERR_RECIPE`, `ERR_RECIPE_OPTION`
 */
export function planInstall(request: InstallRequest): InstallPlan {
  const { recipe, name, directory, choice } = request;
  if (!NAME.test(name)) {
    throw new CodedError(
      'ERR_RECIPE_OPTION',
      `'${name}' is not a valid name: use up to 64 letters, digits, '_', '-' and '.', and do not start with '-' or '.'`,
    );
  }
  const fragment = fragmentOf({ recipe, name, directory, choice });
  const target = optionValues(recipe, choice).get('target') ?? '';
  const known = readRecordIfGood(directory, name);
  const plan = (path: string, what: string, bytes: Buffer, mode: number): PlannedFile =>
    planFile({ path, what, bytes, mode }, known);
  const parts = [...recipe.files].map(([word, file]) => {
    const bytes = recipeFile(recipe, file);
    const mode = bytes.subarray(0, 2).toString() === '#!' ? MODE_OF_PROGRAMS : MODE;
    return plan(installedPath(directory, name, file), word, bytes, mode);
  });
  const others = (request.extra ?? []).map((file) => planExtra(file, known));
  const fragmentPath = join(directory, `${name}.json`);
  const configuration = plan(fragmentPath, 'configuration', Buffer.from(fragmentText(fragment)), MODE);
  const written = [...parts, ...others, configuration];
  const record: Installed = {
    name,
    recipe: request.source,
    choice,
    target,
    // An earlier version of the recipe may have written files that the current version does not write. Keep those files
    // in the install record, so that the files can be removed later.
    files: known?.files ?? new Map(),
  };
  const note = planRecord(directory, record, written);
  return {
    recipe,
    name,
    directory,
    files: [...parts, ...others, note, configuration],
    fragment,
    fragmentPath,
    target,
  };
}

function planFile(file: Omit<PlannedFile, 'present' | 'standing'>, known?: Installed): PlannedFile {
  const present = existsSync(file.path) ? readFileSync(file.path) : undefined;
  return { ...file, present, standing: installState(file.path, file.bytes, present, known) };
}

export function planExtra({ path, what, text }: ExtraFile, known?: Installed): PlannedFile {
  return planFile(
    { path, what, bytes: text === undefined ? undefined : Buffer.from(text), mode: MODE },
    known,
  );
}

/** Plans the install record that results from `changes`. */
export function planRecord(
  directory: string,
  record: Installed,
  changes: readonly PlannedFile[],
): PlannedFile {
  const files = new Map(record.files);
  for (const { path, bytes } of changes) {
    if (bytes === undefined) files.delete(path);
    else files.set(path, digest(bytes));
  }
  const text = recordText({ ...record, files });
  const file = planExtra({ path: recordPath(directory, record.name), what: 'record', text });
  return file.standing === 'foreign' ? { ...file, standing: 'ours' } : file;
}

/** Like `readRecord`, but returns undefined for an unreadable record. */
function readRecordIfGood(directory: string, name: string): Installed | undefined {
  try {
    return readRecord(directory, name);
  } catch {
    return undefined;
  }
}

function installState(
  path: string,
  bytes: Buffer | undefined,
  present: Buffer | undefined,
  known: Installed | undefined,
): InstallState {
  if (present === undefined) return bytes === undefined ? 'same' : 'new';
  if (bytes?.equals(present)) return 'same';
  const hash = known?.files.get(path);
  if (hash === undefined) return 'foreign';
  return hash === digest(present) ? 'ours' : 'edited';
}

/** Lists and objects up to this length are written on one line. */
const MAX_LINE_LENGTH = 100;

/** True if the current version of the recipe would install different files. */
export function isOutdated(
  recipe: Recipe,
  { name, choice, recipe: source }: Installed,
  directory: string,
): boolean {
  const { files } = planInstall({ recipe, source, name, directory, choice });
  return files.some(({ standing, what }) => what !== 'record' && (standing === 'ours' || standing === 'new'));
}

/** Formats JSON for readability, with short lists and objects on one line. */
export function fragmentText(fragment: JsonObject): string {
  return `${formatJson(fragment, '')}\n`;
}

function formatJson(value: JsonValue, indent: string): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const isList = Array.isArray(value);
  const inner = `${indent}  `;
  const parts = isList
    ? value.map((item: JsonValue) => formatJson(item, inner))
    : Object.entries(value).map(
        ([key, item]) => `${JSON.stringify(key)}: ${formatJson(item as JsonValue, inner)}`,
      );
  if (parts.length === 0) return isList ? '[]' : '{}';
  const line = isList ? `[${parts.join(', ')}]` : `{ ${parts.join(', ')} }`;
  const isFlat = Object.values(value).every(
    (item: unknown) => typeof item !== 'object' || Array.isArray(item),
  );
  if (indent !== '' && isFlat && !line.includes('\n') && indent.length + line.length <= MAX_LINE_LENGTH)
    return line;
  const [open, close] = isList ? ['[', ']'] : ['{', '}'];
  return `${open}\n${parts.map((part) => inner + part).join(',\n')}\n${indent}${close}`;
}

/**
 * Refuses to overwrite a file that was edited, or that no recipe wrote.
 * @throws CodedError `ERR_RECIPE_EDITED`, whose message names the files and the fix
 */
export function refuseEdited({ files, name }: InstallPlan): void {
  const edited = files.filter(({ standing }) => standing === 'edited' || standing === 'foreign');
  if (edited.length === 0) return;
  const lines = edited.map(({ path, standing }) =>
    standing === 'edited' ? `${path} was edited since it was written` : `${path} was not written by a recipe`,
  );
  throw new CodedError(
    'ERR_RECIPE_EDITED',
    `nothing was written: ${lines.join(', ')}. Use -dry-run to see the difference. Use -force to overwrite each file and keep a copy as FILE.old. Or use -name to install alongside '${name}'`,
  );
}

/**
 * Writes the files whose content has changed. Each write is atomic, and the configuration is written last.
 * @returns what was written
 * @throws CodedError `ERR_RECIPE_WRITE`, whose message includes the fix
 */
export async function install({ files }: Pick<InstallPlan, 'files'>): Promise<readonly PlannedFile[]> {
  const written: PlannedFile[] = [];
  for (const file of files) {
    if (file.standing === 'same') continue;
    try {
      await writeFile(file);
    } catch (error) {
      throw writeError(file.path, error, written);
    }
    written.push(file);
  }
  return written;
}

async function writeFile({ path, bytes, mode, standing, present }: PlannedFile): Promise<void> {
  makeDirectories(dirname(path), (each) => mkdirSync(each));
  if (present !== undefined && (standing === 'edited' || standing === 'foreign'))
    await replaceFile(`${path}.old`, present, statSync(path).mode & 0o777);
  if (bytes === undefined) return rmSync(path, { force: true });
  // Ignore the umask. The file has no secrets, and must be readable by an agent that runs as another user.
  await replaceFile(path, bytes, mode);
}

export function writeError(path: string, error: unknown, written: readonly PlannedFile[]): CodedError {
  const denied = ['EACCES', 'EPERM', 'EROFS'].includes(codeOf(error));
  const next = denied
    ? '; use sudo, run it as a user who may write there, or choose another -config-dir'
    : '';
  const done =
    written.length === 0 ? '' : ` (written before that: ${written.map((file) => file.path).join(', ')})`;
  return new CodedError('ERR_RECIPE_WRITE', `cannot write ${path}: ${messageOf(error)}${next}${done}`, {
    cause: error,
  });
}
