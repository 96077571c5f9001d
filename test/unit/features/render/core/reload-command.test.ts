import { expect, it } from 'vitest';
import { classifyReload, classifyUnit } from '../../../../../src/features/render/core/reload-command.ts';
import { describeUnloaded } from '../../../../../src/features/render/reload/unloaded.ts';

// The commands of the recipes, the manual and the frozen releases come first.
it.each([
  ['systemctl try-reload-or-restart haproxy', 'haproxy', 'none', 'always'],
  ['systemctl try-reload-or-restart nginx', 'nginx', 'none', 'always'],
  ['systemctl try-reload-or-restart caddy', 'caddy', 'none', 'always'],
  ['systemctl try-reload-or-restart dnsmasq', 'dnsmasq', 'none', 'always'],
  ['systemctl try-reload-or-restart keepalived', 'keepalived', 'none', 'always'],
  ['systemctl try-reload-or-restart mine', 'mine', 'none', 'always'],
  ['systemctl try-reload-or-restart nagios', 'nagios', 'none', 'always'],
  ['systemctl try-reload-or-restart nagios4', 'nagios4', 'none', 'always'],
  ['systemctl try-reload-or-restart unbound', 'unbound', 'none', 'always'],
  ['systemctl restart dnsmasq', 'dnsmasq', 'none', 'always'],
  ['systemctl restart nutcracker', 'nutcracker', 'none', 'always'],
  ['systemctl try-restart dnsmasq', 'dnsmasq', 'none', 'always'],
  ['systemctl try-restart systemd-resolved', 'systemd-resolved', 'none', 'always'],
  ['systemctl reload app', 'app', 'none', 'always'],
  ['systemctl reload haproxy', 'haproxy', 'none', 'always'],
  ['/etc/reeve/haproxy.sh web systemctl try-reload-or-restart haproxy', 'haproxy', 'script', 'never'],
  ['/etc/reeve/haproxy.sh --all systemctl try-reload-or-restart haproxy', 'haproxy', 'script', 'never'],
  [
    '/etc/reeve/nginx.sh --reload /usr/sbin/nginx /etc/nginx/nginx.conf /usr/share/nginx -g systemctl try-reload-or-restart nginx',
    'nginx',
    'script',
    'nginx-script',
  ],
  ['/etc/reeve/nftables.sh load {target}', '', 'script', 'never'],
  ['/etc/reeve/redis.sh {target}', '', 'script', 'never'],
  ['sh reload.sh', '', 'other', 'never'],
  ['start-stop-daemon --stop --oknodo --signal USR2 --pidfile /run/haproxy.pid', '', 'other', 'never'],
  ['start-stop-daemon --stop --oknodo --signal HUP --pidfile /run/nginx.pid', '', 'other', 'never'],
  ['true', '', 'other', 'never'],
  ['sudo -n /bin/systemctl --no-block restart a b@1.service', 'a,b@1.service', 'other', 'always'],
  ['timeout 5s systemctl reload haproxy', 'haproxy', 'other', 'always'],
  ['systemctl reload app --user', '', 'none', 'always'],
  ['ssh lb systemctl reload haproxy', '', 'other', 'never'],
  ['systemctl start backup', '', 'none', 'always'],
  ['nginx -s reload', '', 'other', 'never'],
])(
  "'%s' reloads the local units '%s', has the wrapper %s, and is shared %s",
  (command, units, wrapper, sharing) => {
    expect(classifyReload(command.split(' '))).toEqual({
      units: units === '' ? [] : units.split(','),
      wrapper,
      sharing,
      returnsEarly: command.includes('--no-block'),
    });
  },
);

it.each([
  ['nginx', true, true, false],
  ['nginx.service', true, true, false],
  ['openresty', true, true, false],
  ['nginx@standby', true, false, false],
  ['my-nginx', true, false, false],
  ['haproxy@edge', false, false, true],
  ['caddy', false, false, false],
])('%s is nginx: %s, its default instance: %s, HAProxy: %s', (unit, isNginx, isDefaultNginx, isHaproxy) => {
  expect(classifyUnit(unit)).toEqual({ isNginx, isDefaultNginx, isHaproxy });
  const master = { unit, pid: 0, started: '', workers: [], reloadPid: 0 };
  const { next } = describeUnloaded({ reload: 'sent', masters: [master] }, '/f');
  expect(next.includes("nginx's error log")).toBe(isNginx);
});
