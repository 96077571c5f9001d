import { execFileSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import type { Host } from './host.ts';

export const KEEPALIVED = '/usr/sbin/keepalived';

/** Runs this machine's keepalived on a host, with its default timers, until the host's next boot. */
export function startKeepalived(host: Host, ip: string, priority = 100): void {
  const libraries = execFileSync('ldd', [KEEPALIVED], { encoding: 'utf8' }).match(/(?<==> )\S+/g) ?? [];
  for (const path of [KEEPALIVED, ...libraries]) host.copy(realpathSync(path), '/opt');
  const instance = `'interface eth0' 'virtual_router_id 1' 'priority ${priority}' 'virtual_ipaddress {' ${ip} }`;
  host.succeed(`ldconfig -n /opt; rm /opt/libc.so.6
    printf '%s\\n' 'vrrp_instance site {' ${instance} } >/opt/conf
    systemd-run --unit=keepalived -E LD_LIBRARY_PATH=/opt /opt/keepalived -n -P -f /opt/conf`);
}
