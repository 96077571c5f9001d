import { expect, it } from 'vitest';
import type { MemberRecord } from '../../../../src/api/health.ts';
import type { ServiceInstance } from '../../../../src/api/services.ts';
import { targetsOf as eachTarget } from '../../../../src/servers/http/targets.ts';

const HOST = { name: 'a', address: '10.0.0.1', status: 'alive', agent: 'reeve', tags: {} } as MemberRecord;
const API: ServiceInstance = {
  id: 'api',
  name: 'api',
  node: 'a',
  address: 'fd00::1',
  port: 9000,
  tags: ['blue'],
  weight: 1,
  source: 'service',
  status: 'failing',
  healthy: false,
};
const INSTANCES = [API, { ...API, port: 0 }, { ...API, name: 'web' }];

const targetsOf = (...args: Parameters<typeof eachTarget>) => [...eachTarget(...args)];

it('lists service instances with their own address and port, and skips those without a port', () => {
  expect(targetsOf([HOST], { service: 'API' }, 7470, INSTANCES)).toMatchObject([
    { targets: ['[fd00::1]:9000'], labels: { __meta_reeve_node: 'a', __meta_reeve_service_tags: ',blue,' } },
  ]);
});

it('applies the port and tag parameters to service instances', () => {
  expect(targetsOf([HOST], { service: '*', port: '9100' }, 7470, INSTANCES)).toHaveLength(3);
  expect(targetsOf([HOST], { service: '*', tag: 'zone' }, 7470, INSTANCES)).toEqual([]);
});

it.each([
  ['1', '0'],
  ['65535', '65536'],
])('accepts port=%s and refuses port=%s', (valid, invalid) => {
  expect(targetsOf([HOST], { port: valid }, 7470)).toMatchObject([{ targets: [`10.0.0.1:${valid}`] }]);
  expect(() => targetsOf([HOST], { port: invalid }, 7470)).toThrow(`port=${invalid} is invalid`);
});
