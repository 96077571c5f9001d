import { afterAll, expect, it } from 'vitest';
import { startSerf, stopAll } from '../support/agents.ts';
import { startHandle } from '../support/library-clusters.ts';
import { definition, statementOf } from '../support/services.ts';
import { until } from '../support/until.ts';
import { complaints, describeMixed } from './mixed.ts';

const GROUP = 32;

afterAll(stopAll);

describeMixed('services', (real) => {
  it('spread through Serf, count its role as an instance, and leave its log clean', async () => {
    const [ipA, ipB, ipSerf] = [real.ip(GROUP, 1), real.ip(GROUP, 2), real.ip(GROUP, 3)];
    // Serf gets a copied services tag, so that the other members also send a request to Serf.
    const copied = `reeve.services=${statementOf([definition('other')]).tags['reeve.services']}`;
    // The local profile allows only one second for a join.
    const args = ['-profile=lan', '-tag=role=web', '-tag=port=81', `-tag=${copied}`];
    const serf = await startSerf({ name: 'serf', ip: ipSerf, binary: real.binary, args });
    const { document, tags } = statementOf([definition('api'), definition('web')], { api: 'failing' });
    const a = await startHandle('a', ipA, { profile: 'lan', tags: new Map(Object.entries(tags)) });
    a.serviceReplica.setOwn(document);
    const b = await startHandle('b', ipB, { profile: 'lan' });
    await a.join([ipSerf]);
    await b.join([ipSerf]);
    await until('all instances are known', () => b.services.instances().length === 3, 30_000);

    expect(b.services.instances().map(({ name, node, port, status }) => [name, node, port, status])).toEqual([
      ['api', 'a', 8080, 'failing'],
      ['web', 'a', 8080, 'passing'],
      ['web', 'serf', 81, 'passing'],
    ]);
    expect(b.services.pending()).toEqual([]);
    expect(complaints(serf)).toEqual([]);
  });
});
