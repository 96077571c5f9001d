import { existsSync } from 'node:fs';

/** Where an administrator or a package puts the systemd unit of packaging/. */
const UNITS = [
  '/etc/systemd/system/reeve.service',
  '/usr/lib/systemd/system/reeve.service',
  '/lib/systemd/system/reeve.service',
];

export function hasServiceUnit(): boolean {
  return existsSync('/run/systemd/system') && UNITS.some((path) => existsSync(path));
}
