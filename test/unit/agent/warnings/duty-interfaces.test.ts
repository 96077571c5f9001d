import { expect, it } from 'vitest';
import { interfaceProblems } from '../../../../src/agent/warnings/duty-interfaces.ts';

it.each([
  ['10.0.0.100/32 eht0', process.platform === 'linux' ? ['duty-interface'] : []],
  ['10.0.0.100/32 lo', []],
  ['10.0.0.100/32 l', process.platform === 'linux' ? ['duty-interface'] : []],
  ['10.0.0.100/32', []],
  ['10.0.0.100/32 zone a', []],
  ['backup daily', []],
])('a duty with the arguments %s has the problems %j', (args, expected) => {
  const program = { command: ['vip.sh', ...args.split(' ')] };
  const problems = interfaceProblems({ rule: { name: 'vip' }, program, verify: { program } });
  expect(problems.map(({ what }) => what)).toEqual(expected);
});

it("does not take an argument of the user's own script for an interface", () => {
  const program = { command: ['cloud-ip.sh', '10.0.0.100/32', 'zone'] };
  expect(interfaceProblems({ rule: { name: 'vip' }, program })).toEqual([]);
});
