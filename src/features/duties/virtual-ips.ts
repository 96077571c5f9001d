import { ipBytes, ipText } from '../../base/address.ts';
import type { NamedProgram } from '../../system/scripts/spec.ts';

/**
 * Returns the virtual IPs that the duties manage. The node must never use a virtual IP as its own address. A duty
 * manages an address if the first argument of the duty's `command` is that address with a prefix length. Every version
 * of the address recipe uses such a command. This function therefore also finds addresses that an older release left on
 * the interface.
 */
export function virtualIpsOf(
  duties: readonly { readonly program: NamedProgram | undefined }[],
): readonly string[] {
  return duties.flatMap(({ program }) => virtualIpOf(program) ?? []);
}

export function virtualIpOf(program: NamedProgram | undefined): string | undefined {
  const [, ip = ''] = /^(.+)\/\d{1,3}$/.exec(program?.command[1] ?? '') ?? [];
  const bytes = ipBytes(ip);
  return bytes && ipText(bytes);
}

/** Returns the address and the interface that the program manages, or an empty string. */
export function placementOf(program: NamedProgram | undefined): string {
  return virtualIpOf(program) === undefined ? '' : (program?.command.slice(1, 3).join(' on ') ?? '');
}
