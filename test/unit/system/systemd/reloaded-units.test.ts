import { expect, it } from 'vitest';
import { reloadedUnits } from '../../../../src/system/systemd/reloaded-units.ts';

it.each([
  ['systemctl try-reload-or-restart haproxy', ['haproxy']],
  ['/etc/reeve/haproxy.sh web systemctl try-restart haproxy', ['haproxy']],
  ['sudo -n /bin/systemctl --no-block restart a b@1.service', ['a', 'b@1.service']],
  ['systemctl reload app --user', []],
  ['ssh lb systemctl reload haproxy', []],
  ['systemctl start backup', []],
  ['nginx -s reload', []],
])("finds that '%s' reloads the local units %j", (command, units) => {
  expect(reloadedUnits(command.split(' '))).toEqual(units);
});
