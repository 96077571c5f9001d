import { ipBytes, ipText } from '../../base/address.ts';
import type { DutySpec } from './config.ts';

/**
 * Returns the virtual IPs that the duties manage. The node must never use a virtual IP as its own address. A duty
 * manages an address if the first argument of the duty's `command` is that address with a prefix length. Every version
 * of the address recipe uses such a command. This function therefore also finds addresses that an older release left on
 * the interface.
 */
export function virtualIpsOf(duties: readonly DutySpec[]): readonly string[] {
  return duties.flatMap(({ program }) => {
    const [, ip = ''] = /^(.+)\/\d{1,3}$/.exec(program?.command[1] ?? '') ?? [];
    const bytes = ipBytes(ip);
    return (bytes && ipText(bytes)) ?? [];
  });
}
