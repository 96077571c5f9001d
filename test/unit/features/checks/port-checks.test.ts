import { expect, it } from 'vitest';
import { portChecksOf } from '../../../../src/features/checks/port-checks.ts';
import type { CheckSpec } from '../../../../src/features/checks/spec.ts';

const httpCheck = (url: string, headers: object = {}, method = 'GET'): CheckSpec =>
  ({
    kind: 'http',
    timeoutMs: 5,
    http: { url, method, headers: new Map(Object.entries(headers)) },
  }) as CheckSpec;

it('gives the port, the path and the Host of each check that has a port', () => {
  const others = [
    { kind: 'tcp', target: '[::1]:5432' },
    { kind: 'command', target: 'true' },
  ] as CheckSpec[];
  expect(portChecksOf([httpCheck('https://localhost/up', { host: 'shop.example' }), ...others])).toEqual([
    { port: 443, http: { path: '/up', host: 'shop.example', isTls: true, timeoutMs: 5 } },
    { port: 5432 },
  ]);
});

it.each([
  ['a password', httpCheck('http://user:secret@localhost/')],
  ['a query', httpCheck('http://localhost/?token=secret')],
  ['a header that may be a credential', httpCheck('http://localhost/', { 'X-Api-Key': 'secret' })],
  ['another method', httpCheck('http://localhost/', {}, 'POST')],
])('gives only the port of a check with %s', (_, check) => {
  expect(portChecksOf([check])).toEqual([{ port: 80 }]);
});
