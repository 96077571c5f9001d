// Provides IDs for the host's current boot and for a process. The IDs stay valid when the agent restarts. Both IDs are
// available only on Linux.

import { readFileSync } from 'node:fs';
import { tryOr } from '../../../base/try-or.ts';
import { statusOf, TICK_MS } from '../../../system/programs/processes.ts';
import { formatBootId } from '../core/target/boot.ts';

const BOOT_ID_PATH = '/proc/sys/kernel/random/boot_id';

/** In a systemd-nspawn container, the sandbox of a unit shows the kernel's boot ID, which a reboot does not change. */
export function readBootId(): string | undefined {
  const kernelId = readKernelBootId();
  return kernelId && formatBootId(kernelId, initStartMs());
}

/**
 * Returns the uptime at which systemd started as PID 1. `systemctl daemon-reexec` does not change that time. Any other
 * PID 1 is ignored, because the restart of an application container, such as the agent's own, is not a reboot.
 */
function initStartMs(): number | undefined {
  const isSystemd = tryOr(() => readFileSync('/proc/1/comm', 'utf8'), '') === 'systemd\n';
  const status = isSystemd ? statusOf(1) : undefined;
  return status && Number(status.startTicks) * TICK_MS;
}

/** Like `readBootId`, but the restart of any container also changes this ID. */
export function readInitId(): string | undefined {
  return identityOfProcess(1) ?? readBootId();
}

function readKernelBootId(): string | undefined {
  return tryOr(() => readFileSync(BOOT_ID_PATH, 'utf8').trim(), '') || undefined;
}

/**
 * Returns a string that no other process has, even if the system reuses the PID. The string starts with the PID. Returns
 * undefined if the process has exited.
 */
export function identityOfProcess(pid: number): string | undefined {
  const status = statusOf(pid);
  return status === undefined || status.isZombie
    ? undefined
    : `${pid} ${status.startTicks} ${readKernelBootId()}`;
}
