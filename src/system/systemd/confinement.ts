// Recognizes the sandbox by its effects. Up to 0.4.0 it was part of the unit, and an upgrade does not restart the unit.

import { readFileSync } from 'node:fs';
import { tryOr } from '../../base/try-or.ts';
import { type DropIns, dropInsOnDisk, observeDropIns } from './drop-ins.ts';
import { SANDBOX_DROP_IN, SANDBOX_TEXT } from './sandbox-drop-in.ts';
import { readServiceRecord } from './service-record.ts';
import { unitProperties } from './systemctl.ts';

const CAP_SYS_MODULE = 1n << 16n;

/** Checks `ProtectKernelModules` and `ProtectSystem`. Either effect alone also occurs in a container or on an immutable host. */
export function isConfined(pid: number | 'self'): boolean {
  const read = (name: string): string => tryOr(() => readFileSync(`/proc/${pid}/${name}`, 'utf8'), '');
  const capabilities = BigInt(`0x${/^CapBnd:\s*(\w+)$/m.exec(read('status'))?.[1] ?? 0}`);
  return (capabilities & CAP_SYS_MODULE) === 0n && /^(?:\S+ ){4}\/(?:usr)? ro\b/m.test(read('mountinfo'));
}

/** Counts the sandbox's drop-in as in effect if it has replaced the built-in sandbox in which process `pid` runs. */
export function withBuiltInSandbox(inEffect: DropIns, pid: number | 'self'): DropIns {
  const isReplacement = dropInsOnDisk()[SANDBOX_DROP_IN] === SANDBOX_TEXT && isConfined(pid);
  return isReplacement ? { [SANDBOX_DROP_IN]: SANDBOX_TEXT, ...inEffect } : inEffect;
}

/** Returns the drop-ins of the running service, whose agent may be an earlier release. Undefined if it is not running. */
export async function dropInsInEffect(): Promise<DropIns | undefined> {
  // Only root can read the record, and an older agent writes none.
  const known = readServiceRecord()?.dropIns ?? (await observeDropIns());
  return known && withBuiltInSandbox(known, Number((await unitProperties('MainPID')).MainPID));
}
