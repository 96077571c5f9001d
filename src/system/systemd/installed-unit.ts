import { existsSync } from 'node:fs';
import { PLAIN_FILE } from '../../base/plain-file.ts';

export const DEFAULT_CONFIG_DIR = '/etc/reeve';
export const SERVICE_STATE_DIR = '/var/lib/reeve';
export const START_SERVICE = 'sudo systemctl enable --now reeve';

/** Paths where a package or an administrator may have installed reeve's systemd unit. */
const UNITS = [
  '/etc/systemd/system/reeve.service',
  '/usr/lib/systemd/system/reeve.service',
  '/lib/systemd/system/reeve.service',
];

export function hasPlainFile(): boolean {
  return existsSync(PLAIN_FILE);
}

export function hasServiceUnit(): boolean {
  return existsSync('/run/systemd/system') && UNITS.some((path) => existsSync(path));
}
