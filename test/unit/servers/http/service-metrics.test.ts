import { expect, it } from 'vitest';
import type { ServiceInstance } from '../../../../src/api/services.ts';
import {
  dnsMetrics,
  MAX_NAMED_SERVICES,
  serviceMetrics,
} from '../../../../src/servers/http/metrics/definitions.ts';

it('limits the number of service labels, and keeps the services that are down', () => {
  const services = Array.from({ length: 500 }, (_, at) => {
    const instance = { status: at === 499 ? 'failing' : 'passing' } as ServiceInstance;
    return { name: `s${at}`, healthy: at === 499 ? 0 : 1, total: 1, instances: [instance] };
  });
  const [count, instances] = serviceMetrics({ node: 'me', services });
  expect(count?.values).toEqual([[500]]);
  expect(new Set(instances?.values.map(([, name]) => name)).size).toBe(MAX_NAMED_SERVICES);
  expect(instances?.values).toContainEqual([0, 's499', 'healthy']);
  expect(instances?.values).toContainEqual([1, 's499', 'failing']);
});

it('exports the DNS counters by response code', () => {
  const counters = new Map(Object.entries({ 'dns-responses:nxdomain': 2, 'dns-truncated': 1, refuted: 9 }));
  expect(dnsMetrics(counters).map(({ values }) => values)).toEqual([[[2, 'nxdomain']], [[1]]]);
});
