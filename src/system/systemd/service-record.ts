import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../../base/try-or.ts';
import { replaceFile } from '../files/files.ts';
import type { DropIns } from './drop-ins.ts';
import { SERVICE_UNIT } from './systemctl.ts';

/**
 * An agent under systemd describes itself in its runtime directory. Commands that act on the service read this record
 * instead of the configuration, which may have changed or be invalid. Other releases read it too, so fields may be added
 * but never changed.
 */
export interface ServiceRecord {
  /** systemd's ID for this start of the unit. `reeve restart` keeps it. */
  readonly invocation: string;
  /** The values for `-rpc-addr` and `-rpc-auth`. */
  readonly rpcAddress: string;
  readonly rpcAuth: string;
  /** The drop-ins in effect. Absent if they are unknown, or if the unit is not reeve.service. */
  readonly dropIns?: DropIns | undefined;
}

const RUNTIME_DIRECTORY = '/run/reeve';
const NAME = 'service.json';
/** The record contains the RPC key. */
const PRIVATE_MODE = 0o600;

/** @param directories the value of `RUNTIME_DIRECTORY`, which is a list */
function pathIn(directories: string): string {
  return join(directories.split(':')[0] ?? '', NAME);
}

/** Returns undefined if the service is not running, or belongs to another user. */
export function readServiceRecord(directories = RUNTIME_DIRECTORY): ServiceRecord | undefined {
  return tryOr(() => JSON.parse(readFileSync(pathIn(directories), 'utf8')) as ServiceRecord, undefined);
}

export async function writeServiceRecord(directories: string, record: ServiceRecord): Promise<void> {
  await replaceFile(pathIn(directories), Buffer.from(JSON.stringify(record)), PRIVATE_MODE);
}

/** True if the process belongs to reeve.service. */
export function isInService(pid: number | 'self' = 'self'): boolean {
  return tryOr(() => readFileSync(`/proc/${pid}/cgroup`, 'utf8'), '').includes(`/${SERVICE_UNIT}`);
}

/** Works for every user, because systemd removes the runtime directory when the service stops. */
export function isServiceRunning(): boolean {
  return existsSync(RUNTIME_DIRECTORY);
}
