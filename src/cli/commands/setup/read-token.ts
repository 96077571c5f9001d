import { createReadStream } from 'node:fs';
import { holdsToken } from '../../../base/token-text.ts';
import { systemText } from '../../../system/errors.ts';
import { type CommandContext, failure, usageError } from '../../command.ts';
import { decodeToken, type JoinToken } from '../../join-token.ts';

const MAX_INPUT_BYTES = 65_536;

/** Reads the token from the arguments, from standard input or from `file`. */
export async function readToken(
  args: readonly string[],
  file: string,
  context: CommandContext,
): Promise<JoinToken> {
  return decodeToken(await tokenText(args, file, context));
}

async function tokenText(args: readonly string[], file: string, context: CommandContext): Promise<string> {
  // The whole printed command may have been pasted behind `join`.
  const words = args.slice(args.lastIndexOf('join') + 1);
  if (file !== '' && args.length > 0) throw usageError('Give either a token or -token-file, but not both.');
  if (words.length > 1) {
    throw usageError('Give one token, without spaces or line breaks in it, and without any address.');
  }
  if (holdsToken(file) && !file.includes('/'))
    throw usageError('-token-file takes the path of a file, not the token.');
  const source = file || words[0] || '';
  if (file === '' && source !== '-') return source;
  const input = source === '-' ? context.stdin() : createReadStream(source);
  const isTyped = 'isTTY' in input && input.isTTY === true;
  if (isTyped) context.out.error('Paste the token, and press Enter:');
  let text = '';
  try {
    for await (const chunk of input) {
      text += String(chunk);
      if (isTyped || text.length > MAX_INPUT_BYTES) break;
    }
  } catch (error) {
    throw failure(`Cannot read the token from ${source}: ${systemText(error)}`, error);
  }
  if (text.trim() === '')
    throw failure(`There is no join token in ${source === '-' ? 'standard input' : source}.`);
  // A token is ASCII, so removing the zero bytes decodes a file that was saved as UTF-16.
  return text.replaceAll('\0', '');
}
