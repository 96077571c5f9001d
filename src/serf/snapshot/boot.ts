// The snapshot records the host's boot in which the node last synced with its cluster. That tells a reboot or a power cut
// from the crash of only the agent (docs/protocol/handlers.md).

import type { SerfConfig } from '../config.ts';
import { whole } from './line-syntax.ts';

const PREFIX = '# boot: ';

export function bootLine(bootId: string): string | undefined {
  return whole(`${PREFIX}${bootId}`);
}

/** Returns undefined for any other line. */
export function bootIdOf(line: string): string | undefined {
  return line.startsWith(PREFIX) ? line.slice(PREFIX.length) : undefined;
}

/** Earlier releases record no boot. A reboot is then the safe assumption, unless `reeve restart` has started this process. */
export function hasRebooted({ bootId, lastBootId, resume }: SerfConfig): boolean {
  if (bootId === undefined) return false;
  return lastBootId === undefined ? resume === undefined : lastBootId !== bootId;
}
