import { describe, expect, it } from 'vitest';
import type { Cluster, ClusterOptions } from '../../../src/index.ts';
import { start } from '../../support/library-clusters.ts';
import { until } from '../../support/until.ts';

const names = (cluster: Cluster): string[] => cluster.members().map(({ name }) => name);

/** Members that carry the tag of our company, and this node itself. */
const onlyOurs: NonNullable<NonNullable<ClusterOptions['serf']>['admit']> = (members) => {
  const stranger = members.find(({ tags }) => tags.get('company') !== 'ours');
  return stranger === undefined ? undefined : `${stranger.name} is none of ours`;
};
const ours = { tags: new Map([['company', 'ours']]), serf: { admit: onlyOurs } };

describe('the admit hook', () => {
  it('selects the members to admit, receives tags and the merge, and rejects a join with its own message', async () => {
    const asked: string[] = [];
    const admit: typeof onlyOurs = (members, merging) => {
      asked.push(`${members.map(({ name }) => name).join()} ${merging}`);
      return onlyOurs(members, merging);
    };
    const a = await start('a', '127.105.1.1', { ...ours, serf: { admit } });
    const b = await start('b', '127.105.1.2', ours);
    const stranger = await start('stranger', '127.105.1.3');
    expect(await b.join(['127.105.1.1'])).toBe(1);
    await until(() => names(a).join() === 'a,b');
    expect(asked).toContain('b true');
    await expect(a.join(['127.105.1.3'])).rejects.toThrow('stranger is none of ours');
    expect(names(a)).toEqual(['a', 'b']);
    expect(stranger.state).toBe('alive');
  });

  it('rejects an unwanted node that initiates the join, and counts its announcements', async () => {
    const a = await start('a', '127.105.2.1', ours);
    const stranger = await start('stranger', '127.105.2.2');
    await stranger.join(['127.105.2.1']);
    await until(() => (a.counters().get('drop:push-pull-not-admitted') ?? 0) > 0);
    await until(() => (a.counters().get('drop:alive-not-admitted') ?? 0) > 0);
    expect(names(a)).toEqual(['a']);
  });
});

describe('nodes on IPv6 alone', () => {
  it('join, deliver events, answer a query until all have answered, and leave', async () => {
    const a = await start('a', '::1', { bind: { ip: '::1', port: 0 } });
    const b = await start('b', '::1', { bind: { ip: '::1', port: 0 } });
    expect(await b.join([`[::1]:${a.bindAddress.port}`])).toBe(1);
    await until(() => names(a).join() === 'a,b');
    expect(a.members()[1]?.addr).toHaveLength(16);
    for (const node of [a, b])
      void (async () => {
        for await (const event of node.events({ filter: 'query:load' }))
          if (event.type === 'query') node.respond(event.id, Buffer.from('ok'));
      })();
    const replies = a.query({ name: 'load', until: 'responses', requestAck: true, timeoutMs: 60_000 });
    expect(replies.tally).toBeUndefined();
    for await (const _reply of replies);
    expect(replies.tally).toEqual({ answered: ['a', 'b'], acknowledged: [], silent: [] });
    const heard = a.events({ filter: 'user:deploy' });
    b.userEvent('deploy');
    expect((await heard.next()).value).toMatchObject({ name: 'deploy' });
    await b.leave();
    await until(() => a.members()[1]?.status === 'left');
  });
});
