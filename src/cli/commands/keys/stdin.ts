import { decodeBase64, encodeBase64 } from '../../../base/base64.ts';
import { messageOf } from '../../../base/errors.ts';
import { type CommandContext, failure } from '../../command.ts';

const MAX_INPUT_CHARS = 1024;
const KEY_SIZES = [16, 24, 32];

/** Reads a key from standard input, and returns it as members list it. */
export async function readKey(context: CommandContext): Promise<string> {
  const stdin = context.stdin();
  if (stdin.isTTY) context.out.error('Paste the key, and press Enter:');
  try {
    let text = '';
    for await (const chunk of stdin) {
      text += String(chunk);
      if (text.length > MAX_INPUT_CHARS) throw new Error('it is too long');
      if (stdin.isTTY) break;
    }
    const key = decodeBase64(text.trim());
    if (!KEY_SIZES.includes(key.length)) throw new Error('a key has 16, 24 or 32 bytes');
    return encodeBase64(key);
  } catch (error) {
    throw failure(
      `Standard input is not a key: ${messageOf(error)}. Nothing was changed. Give one key, as '${context.program} keygen' prints it.`,
    );
  }
}
