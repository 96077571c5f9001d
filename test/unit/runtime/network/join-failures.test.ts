import { expect, it } from 'vitest';
import { JoinFailures } from '../../../../src/runtime/network/join-failures.ts';

const target = (host: number) => ({ address: { ip: `10.0.0.${host}`, port: 7946 }, label: `host ${host}` });
const failure = (host: number, text: string) => ({ target: target(host), code: 'timeout', text });

it('remembers the last failure of each address, for at most 64 addresses', () => {
  const failures = new JoinFailures();
  failures.tried([target(1), target(2)], [failure(1, 'first'), failure(2, 'first')]);
  failures.tried([target(1), target(3)], [failure(1, 'second')]);
  expect(failures.latest().map(({ target: { label }, text }) => `${label}: ${text}`)).toEqual([
    'host 2: first',
    'host 1: second',
  ]);
  failures.tried([target(2)], []);
  expect(failures.latest()).toHaveLength(1);
  const many = Array.from({ length: 70 }, (_, i) => failure(i + 10, 'new'));
  failures.tried([], many);
  expect(failures.latest()).toEqual(many.slice(-64));
});
