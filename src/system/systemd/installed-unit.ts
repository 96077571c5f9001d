import { accessSync, existsSync } from 'node:fs';
import { PLAIN_FILE } from '../../base/plain-file.ts';
import { codeOf } from '../errors.ts';

export const DEFAULT_CONFIG_DIR = '/etc/reeve';
export const SERVICE_STATE_DIR = '/var/lib/reeve';
export const START_SERVICE = 'sudo systemctl enable --now reeve';
/** Without the package, the directory may be missing. Whatever the umask, every user can see this file. */
export const CREATE_PLAIN_FILE = `sudo install -D -m 644 /dev/null ${PLAIN_FILE}`;

/** Paths where a package or an administrator may have installed reeve's systemd unit. */
const UNITS = [
  '/etc/systemd/system/reeve.service',
  '/usr/lib/systemd/system/reeve.service',
  '/lib/systemd/system/reeve.service',
];

export function hasPlainFile(): boolean {
  return existsSync(PLAIN_FILE);
}

/** True if this user may not enter the file's directory. */
export function isPlainFileHidden(): boolean {
  try {
    accessSync(PLAIN_FILE);
    return false;
  } catch (error) {
    return codeOf(error) === 'EACCES';
  }
}

export function hasServiceUnit(): boolean {
  return existsSync('/run/systemd/system') && UNITS.some((path) => existsSync(path));
}
