import { MAX_SETTINGS_BYTES } from '../../../api/settings.ts';
import { messageOf } from '../../../base/errors.ts';
import { textOfDataFile } from '../../../system/files/utf8.ts';
import { type CommandContext, failure } from '../../command.ts';

/** CR LF takes two bytes for one byte of the value. The agent checks the exact limit. */
const MAX_INPUT_BYTES = 2 * MAX_SETTINGS_BYTES;

/**
 * Reads a value from standard input. Drops the final line break, which `echo` and editors add and `setting get` prints
 * again. Empty input is refused, because a failed command in a pipeline would otherwise erase the value on every member.
 */
export async function readValue(context: CommandContext): Promise<string> {
  const stdin = context.stdin();
  if (stdin.isTTY) context.out.error('Type the value, and press Ctrl-D to end the input.');
  try {
    const parts: Buffer[] = [];
    let size = 0;
    for await (const chunk of stdin as AsyncIterable<Buffer>) {
      size += chunk.length;
      if (size > MAX_INPUT_BYTES)
        throw new Error(`it exceeds the limit of ${MAX_SETTINGS_BYTES >> 10} KiB for all settings`);
      parts.push(chunk);
    }
    const value = textOfDataFile(Buffer.concat(parts)).replace(/\n$/, '');
    if (value !== '') return value;
    throw new Error("it is empty; write '' for an empty value, or -- before a value that is a dash");
  } catch (error) {
    throw failure(`Nothing was changed, because standard input cannot be used: ${messageOf(error)}`, error);
  }
}
