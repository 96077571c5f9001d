import { CodedError, messageOf } from '../../../base/errors.ts';
import { compareText } from '../../../base/text.ts';
import { readFile, replaceFile } from '../../../system/files/files.ts';
import { textOfDataFile } from '../../../system/files/utf8.ts';
import { fileErrorText } from '../read/file.ts';
import { type JsonNode, parseWholeJson } from '../read/json.ts';

/**
 * Reads a tags file; undefined if the file does not exist yet (agent.md 9.4).
 *
 * @throws CodedError `ERR_TAGS_FILE` with Serf's text
 */
export function readTagsFile(path: string): ReadonlyMap<string, string> | undefined {
  let text: string;
  try {
    const found = readFile(path);
    if (found === undefined) return undefined;
    text = textOfDataFile(found.bytes);
  } catch (error) {
    throw failure('read', fileErrorText(path, error), error);
  }
  try {
    return tagsOf(parseWholeJson(text));
  } catch (error) {
    throw failure('decode', messageOf(error), error);
  }
}

/**
 * Writes the tags as Serf does: as JSON with sorted keys, two-space indentation and no final newline.
 * @throws CodedError `ERR_TAGS_FILE` with Serf's text
 */
export async function writeTagsFile(
  path: string,
  tags: ReadonlyMap<string, string>,
  signal?: AbortSignal,
): Promise<void> {
  const sorted = [...tags].sort(([a], [b]) => compareText(a, b));
  try {
    await replaceFile(path, JSON.stringify(Object.fromEntries(sorted), null, 2), undefined, signal);
  } catch (error) {
    throw failure('write', fileErrorText(path, error), error);
  }
}

function failure(what: string, why: string, cause: unknown): CodedError {
  return new CodedError('ERR_TAGS_FILE', `Failed to ${what} tags file: ${why}`, { cause });
}

function tagsOf(root: JsonNode): ReadonlyMap<string, string> {
  if (root.kind === 'null') return new Map();
  if (root.kind !== 'object') throw new Error('not an object of strings');
  return new Map(
    root.entries.map(({ key, value }) => {
      if (value.kind === 'null') return [key, ''];
      if (value.kind !== 'string') throw new Error(`tag '${key}' is not a string`);
      return [key, value.value];
    }),
  );
}
