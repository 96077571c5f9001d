import { expect, it } from 'vitest';
import { admitCommand, readAddress, readAdmitCommand } from '../../../../src/setup/admission/command-line.ts';

it.each([
  ['10.0.0.2', '10.0.0.2', 7946],
  ['web1.example:7950', 'web1.example', 7950],
  ['fd00::2', 'fd00::2', 7946],
  ['[fd00::2]', 'fd00::2', 7946],
  ['[fd00::2]:7950', 'fd00::2', 7950],
])('reads back the printed command for %s, also from a terminal', (address, host, port) => {
  for (const needsInit of [false, true]) {
    const line = admitCommand('agent', { address, code: 'n17ap504xcxz0weve6tn' }, needsInit);
    expect(readAdmitCommand(`${line}\r`)).toEqual({ address, code: 'n17ap-504xc-xz0we-ve6tn' });
  }
  expect(readAddress(address)).toEqual({ host, port });
});

it('ignores the other lines of join', () => {
  expect(readAdmitCommand('To admit this host, run this command on 10.0.0.1:')).toBeUndefined();
});
