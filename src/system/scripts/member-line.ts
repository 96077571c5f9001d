import { ipText } from '../../base/address.ts';
import type { MemberInfo } from '../../events/event.ts';

/** Formats a member as one line of four tab-separated fields: name, address, role and tags. */
export function memberLine(member: MemberInfo): string {
  const tags = [...member.tags].map(([name, value]) => `${name}=${value}`).join(',');
  const role = member.tags.get('role') ?? '';
  return `${escaped(member.name)}\t${addressText(member.addr)}\t${escaped(role)}\t${escaped(tags)}\n`;
}

/** Escapes tabs and newlines, which would break the line format. As in Serf, backslashes are not escaped. */
function escaped(text: string): string {
  return text.replaceAll('\t', '\\t').replaceAll('\n', '\\n');
}

/**
 * Formats an IP as Go does: `<nil>` if the IP is empty, and `?` plus hex digits if the IP's length is
 * invalid.
 */
function addressText(bytes: Uint8Array): string {
  const text = ipText(bytes);
  if (text !== undefined) return text;
  return bytes.length === 0 ? '<nil>' : `?${bytes.toHex()}`;
}
