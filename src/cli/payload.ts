import { bytesOfText } from '../base/bytes.ts';
import { warn } from '../base/message.ts';
import { payloadAdvice } from '../servers/rpc/client/advice.ts';
import { type CommandContext, failure, usageError } from './command.ts';
import type { FlagTable } from './flags.ts';
import { isOperatorCall } from './likely-mistake.ts';

/** No datagram holds more. The agent checks the exact limit. */
const MAX_PAYLOAD_BYTES = 65_536;

export const PAYLOAD_FLAGS = {
  stdin: { type: 'boolean', describe: 'Read the payload from standard input, byte for byte.' },
} as const satisfies FlagTable;

/** Returns the payload of an event or a query, from its argument or from standard input. */
export async function readPayload(
  kind: 'event' | 'query',
  { text, stdin }: { readonly text: string | undefined; readonly stdin: boolean },
  context: CommandContext,
): Promise<Uint8Array | null> {
  if (!stdin) {
    if (text === undefined && isOperatorCall(context) && context.hasPipedInput?.())
      warn(
        context,
        `standard input is not read, so the ${kind} has no payload.`,
        `To send it, run: ${context.program} ${kind} -stdin NAME`,
      );
    if (text === undefined) return null;
    if (['-', '-stdin', '--stdin'].includes(text))
      context.out.error(
        `The payload is the string '${text}'. To send standard input, run: ${context.program} ${kind} -stdin NAME`,
      );
    return bytesOfText(text);
  }
  if (text !== undefined) throw usageError('Give either -stdin or a payload argument, not both.');
  const input = context.stdin();
  if (input.isTTY) context.out.error('Type the payload, and press Ctrl-D to end the input.');
  const parts: Buffer[] = [];
  let size = 0;
  for await (const chunk of input as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > MAX_PAYLOAD_BYTES)
      throw failure(`Error sending ${kind}: standard input is too large; ${payloadAdvice(kind)}`);
    parts.push(chunk);
  }
  return size === 0 ? null : Buffer.concat(parts);
}
