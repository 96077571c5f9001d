import { accessSync, existsSync, statSync } from 'node:fs';
import { PLAIN_FILE } from '../../base/plain-file.ts';
import { tryOr } from '../../base/try-or.ts';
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

const ENABLED_LINK = '/etc/systemd/system/multi-user.target.wants/reeve.service';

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

/** Returns the user that runs the service, or undefined if it is not enabled. systemd gives that user the state directory. */
export function enabledServiceUser(): number | undefined {
  return existsSync(ENABLED_LINK) ? tryOr(() => statSync(SERVICE_STATE_DIR).uid, 0) : undefined;
}
