import { debianTree } from '../host/debian.ts';

const PACKAGES = [
  'bind9-dnsutils',
  'curl',
  'haproxy',
  'iputils-arping',
  'jq',
  'libndp-tools',
  'procps',
  'python3',
  'sudo',
];

/** Returns the root file system of the lab's hosts. The first call on a machine builds it, which needs a Debian mirror. */
export function labImage(): string {
  return debianTree(PACKAGES);
}
