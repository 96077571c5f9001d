import { expect, it } from 'vitest';
import { interfaceProblems } from '../../../src/agent/duty-interfaces.ts';

it.each([
  ['10.0.0.100/32 eht0', process.platform === 'linux' ? ['duty-interface'] : []],
  ['10.0.0.100/32 lo', []],
  ['backup daily', []],
])('a duty with the arguments %s has the problems %j', (args, expected) => {
  const program = { command: ['vip.sh', ...args.split(' ')] };
  const problems = interfaceProblems({ rule: { name: 'vip' }, program, verify: { program } });
  expect(problems.map(({ what }) => what)).toEqual(expected);
});
