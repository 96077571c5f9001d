import { expect, it } from 'vitest';
import { hasUndeclaredReboot, rebootsAtOnce } from '../../../../src/features/jobs/reboot-command.ts';
import { shellCommand } from '../../../../src/features/jobs/shell-line.ts';

it.each([
  ['reboot', true],
  ['apt-get -y upgrade && sudo -n /bin/systemctl --no-block reboot', true],
  ['if [ -e /run/reboot-required ]; then shutdown -r +1; fi', true],
  ["nohup sh -c 'sleep 2; /sbin/reboot' &", true],
  ['cat /run/reboot-required', false],
  ['last reboot # then; reboot', false],
  ['echo "done; reboot later"', false],
  ['ssh router reboot', false],
  ['shutdown -c', false],
])('decides whether %s reboots the host: %s', (line, expected) => {
  const { command } = shellCommand(line, 'reboot');
  expect(hasUndeclaredReboot({ command, reboot: false })).toBe(expected);
  expect(hasUndeclaredReboot({ command, reboot: true })).toBe(false);
});

it.each([
  ['apt-get -y upgrade && reboot', true],
  ['sudo shutdown -r now', true],
  ['shutdown -r +0', true],
  ['shutdown -r +60', false],
  ['shutdown -r 03:00', false],
  ["systemd-run --on-calendar=03:00 sh -c 'systemctl reboot'", false],
  ['uptime', false],
])('decides whether %s reboots at once: %s', (line, expected) => {
  expect(rebootsAtOnce({ command: shellCommand(line, 'reboot').command, reboot: false })).toBe(expected);
});
