import { bytesOfText, NO_BYTES } from '../../base/bytes.ts';
import type { ClusterEvent } from '../../events/event.ts';
import { memberLine } from '../../system/scripts/member-line.ts';

const NEWLINE = 0x0a;

/** The bytes a handler reads from its standard input before the end of file (agent.md 14.4). */
export function handlerInput(event: ClusterEvent): Uint8Array {
  switch (event.type) {
    case 'user':
    case 'query':
      return payloadInput(event.payload ?? NO_BYTES);
    default:
      return bytesOfText(event.members.map(memberLine).join(''));
  }
}

function payloadInput(payload: Uint8Array): Uint8Array {
  if (payload.length === 0 || payload[payload.length - 1] === NEWLINE) return payload;
  const line = new Uint8Array(payload.length + 1);
  line.set(payload);
  line[payload.length] = NEWLINE;
  return line;
}
