import { expect, it } from 'vitest';
import { joinAdvice } from '../../../../../src/servers/rpc/client/join-advice.ts';

it('every cause of a failed join has its next step, once however many addresses failed, whatever the case', () => {
  const refused = 'dial tcp 10.0.0.1:7946: connect: Connection refused';
  expect(joinAdvice(`2 errors occurred:\n\t* ${refused}\n\t* ${refused}\n`)).toEqual([
    expect.stringMatching(/^Nothing listens on that port: /),
  ]);
  expect(joinAdvice(`${refused}; dial tcp 10.0.0.2:7946: i/o timeout`)).toHaveLength(2);
  expect(joinAdvice('not you')).toEqual([]);
});

it.each([
  'delegate protocol version (0) is incompatible: [2, 0]',
  'delegate protocol version (1) is incompatible: [2, 3]',
  'delegate protocol version (5) is incompatible: [7, 5]',
  'protocol version (2) is incompatible: [3, 5]',
])('names another program, and not -protocol, after "%s"', (error) => {
  const advice = joinAdvice(`Node 'a' ${error}; Node 'b' ${error}`);
  expect(advice).toEqual([expect.stringContaining('another program')]);
  expect(advice.join()).not.toContain('-protocol');
});

it('advises -protocol if an older Serf agent supports fewer versions', () => {
  expect(joinAdvice("Node 'a' delegate protocol version (5) is incompatible: [2, 4]")).toEqual([
    expect.stringContaining('set -protocol'),
  ]);
});
