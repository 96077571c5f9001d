// Decides whether the host has rebooted. A boot ID consists of the kernel's boot ID and, if PID 1 is a service manager, the
// uptime in milliseconds at which PID 1 started. When a container reboots, only the second part changes.

import type { Attempt } from './run-records.ts';

const SEPARATOR = ' init=';

export function formatBootId(kernelId: string, initStartMs: number | undefined): string {
  return initStartMs === undefined ? kernelId : `${kernelId}${SEPARATOR}${initStartMs}`;
}

/** Splits a boot ID for storage. Earlier releases have stored only the kernel's ID in `bootId`. */
export function storedBoot(id: string | undefined): Pick<Attempt, 'bootId' | 'initStartMs'> {
  const [bootId, start] = id?.split(SEPARATOR) ?? [];
  return {
    ...(bootId !== undefined && { bootId }),
    ...(start !== undefined && { initStartMs: Number(start) }),
  };
}

export function hasRebooted(attempt: Attempt, currentId: string | undefined): boolean {
  const { bootId, initStartMs } = storedBoot(currentId);
  if (bootId === undefined) return false;
  if (bootId !== attempt.bootId) return true;
  if (initStartMs === undefined) return false;
  if (attempt.initStartMs !== undefined) return initStartMs !== attempt.initStartMs;
  // Earlier releases store only the kernel's ID. The host has rebooted if PID 1 started after the wait began.
  const { rebootByUptime = Number.POSITIVE_INFINITY, rules } = attempt;
  return initStartMs > rebootByUptime - rules.rebootTimeoutMs;
}
