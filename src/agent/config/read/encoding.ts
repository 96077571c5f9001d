// Refuses the values of a configuration file that is not UTF-8. Its comments are harmless.

import { NOT_UTF8, REPLACEMENT } from '../../../system/files/utf8.ts';
import { holdsCommands } from './commands.ts';
import { JsonError, type JsonNode } from './json.ts';
import type { Syntax } from './syntax.ts';

/** A shell comment: a whole line, or the end of a line from a `#` that no quote follows. */
const SHELL_COMMENT = /^[ \t]*#.*|[ \t]#[^'"#\n]*$/gm;

/** Makes `syntax` refuse the first key or value in which the decoder has replaced a byte. */
export function refusingInvalidBytes(syntax: Syntax): Syntax {
  return {
    ...syntax,
    *parse(text) {
      let root: JsonNode;
      try {
        root = yield* syntax.parse(text);
      } catch (error) {
        // A curly quote or a no-break space in Windows-1252 causes a syntax error.
        if (error instanceof JsonError && /^\S*\ufffd/.test(text.slice(error.offset)))
          throw encodingError(error.offset);
        throw error;
      }
      refuseInTree(text, root, false);
      return root;
    },
  };
}

function refuseInTree(text: string, node: JsonNode, isCommand: boolean): void {
  if (node.kind === 'string') refuseInString(text, node.at, node.value, isCommand);
  if (node.kind === 'array') for (const item of node.items) refuseInTree(text, item, isCommand);
  if (node.kind !== 'object') return;
  for (const { key, at, value } of node.entries) {
    refuseInString(text, at, key, false);
    refuseInTree(text, value, holdsCommands(key));
  }
}

/** @param at the offset of the string in `text` */
function refuseInString(text: string, at: number, value: string, isCommand: boolean): void {
  const code = isCommand ? value.replace(SHELL_COMMENT, (comment) => ' '.repeat(comment.length)) : value;
  const index = code.indexOf(REPLACEMENT);
  if (index < 0) return;
  // The string may span several lines, so find the character itself, after those in the script's comments.
  const count = value.slice(0, index).split(REPLACEMENT).length;
  throw encodingError(at + text.slice(at).split(REPLACEMENT, count).join(REPLACEMENT).length);
}

function encodingError(offset: number): JsonError {
  return new JsonError(`this text ${NOT_UTF8}`, offset, '', 'ERR_ENCODING');
}
