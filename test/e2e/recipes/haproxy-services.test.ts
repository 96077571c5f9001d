import { expect, it } from 'vitest';
import { describeWithHaproxy, HAPROXY_BIN } from '../../support/interop.ts';
import { MAX_CHANGE_MS } from '../../support/load-balancer/site.ts';
import { openSocketSite, serving, startHost } from '../../support/load-balancer/socket-site.ts';
import { until } from '../../support/until.ts';

describeWithHaproxy('the haproxy recipe with one backend per service', () => {
  it('takes a killed host out of every backend and puts it back, without a reload', {
    timeout: 120_000,
  }, async () => {
    const site = await openSocketSite(HAPROXY_BIN ?? 'haproxy', ['a', 'b'], '127.113.32');
    try {
      expect(await serving(site)).toEqual(['api/a', 'api/b', 'web/a', 'web/b']);
      const reloads = site.versions().length;
      site.agent('b')?.kill('SIGKILL');
      await until('b is out of service', async () => (await serving(site)).length === 2, MAX_CHANGE_MS);
      expect(await serving(site)).toEqual(['api/a', 'web/a']);
      startHost(site, 'b');
      await until('b is back', async () => (await serving(site)).length === 4, MAX_CHANGE_MS);
      expect(site.versions()).toHaveLength(reloads);
    } finally {
      await site.close();
    }
  });
});
