import { expect, it } from 'vitest';
import { shownCommand } from '../../../../src/system/programs/shown-command.ts';

it.each([
  ['/etc/serf/notify.sh', '/etc/serf/notify.sh'],
  ['./notify.sh secret', './notify.sh ...'],
  ['curl https://chat.example/secret || true', 'curl ...'],
  ['URL=https://chat.example/secret /opt/notify.sh', '/opt/notify.sh ...'],
  ['TOKEN="a secret" notify', 'notify ...'],
  ['TOKEN=$(echo secret) notify', '...'],
  ['TOKEN=a\\ secret notify', '...'],
  ['https://chat.example/secret', '...'],
])('shows %s as %s', (line, shown) => {
  expect(shownCommand(line)).toBe(shown);
});
