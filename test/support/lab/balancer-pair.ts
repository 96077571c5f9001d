// The setup of a load balancer with real HAProxy, and with the address recipe's default options.

import type { Host } from './host.ts';

/** Starts an application on port 9000, which answers with the name of its host. */
export const START_APP = `
printf '%s\\n' 'frontend app' 'mode http' 'bind :9000' "http-request return content-type text/plain string $(hostname)" >/etc/app.cfg
systemd-run --unit=app haproxy -db -dR -f /etc/app.cfg`;

/** Each HAProxy answers with the name of its host. The backend exists only for the recipe. */
export function startHaproxy(servers: readonly Host[]): string {
  return `
cat >>/etc/haproxy/haproxy.cfg <<END
frontend site
  bind :80
  http-request return content-type text/plain string $(hostname)
backend app
${servers.map(({ name, address }) => `  server ${name} ${address}:8080`).join('\n')}
END
systemctl enable haproxy; systemctl restart haproxy`;
}

export function addRecipes(ip: string): string {
  return `
reeve recipe add haproxy -set backend=app -now
reeve recipe add address -set address=${ip}/32 -set interface=eth0 -now`;
}
