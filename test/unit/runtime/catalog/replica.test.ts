import { describe, expect, it } from 'vitest';
import { bytesOfText } from '../../../../src/base/bytes.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import type { MemberInfo, MemberStatus } from '../../../../src/events/event.ts';
import { catalogProblems } from '../../../../src/features/services/catalog/feature.ts';
import { type FetchSettled, MAX_CONCURRENT_FETCHES } from '../../../../src/runtime/catalog/fetcher.ts';
import { ServiceReplica } from '../../../../src/runtime/catalog/replica.ts';
import { digestOf } from '../../../../src/wire/digest.ts';
import { member } from '../../../support/member.ts';
import { definition, statementOf } from '../../../support/services.ts';

const WEB = statementOf([definition('web')]);
const API = statementOf([definition('api')]);

function rig(unlisted?: MemberInfo) {
  const members = new Map<string, MemberInfo>();
  const requests: { to: string; settled: FetchSettled }[] = [];
  let now = 0;
  const replica = new ServiceReplica({
    random: seededRandom(1),
    member: (name) => members.get(name),
    members: () => [...members.values()],
    memberCount: () => members.size,
    unlisted: () => unlisted,
    anyPeer: () => 'peer',
    request: (to, _digest, settled) => void requests.push({ to, settled }),
  });
  const set = (name: string, tags: Record<string, string>, status: MemberStatus = 'alive'): void => {
    members.set(name, member(name, { tags: new Map(Object.entries(tags)), status }));
    replica.membersChanged(now, [name]);
  };
  /** Answers the next request, and returns the member to which the request was sent. */
  const reply = (bytes: Uint8Array): string | undefined => {
    now += 20_000;
    replica.tick(now);
    const request = requests.shift();
    request?.settled(now, bytes);
    return request?.to;
  };
  const listed = () => replica.catalog.instances().map((one) => `${one.name}:${one.port} ${one.status}`);
  return { replica, requests, set, reply, listed };
}

describe('the service catalog', () => {
  it('keeps the previous document with current host health until the new document is verified', () => {
    const { replica, set, reply, listed } = rig();
    set('a', WEB.tags);
    reply(WEB.document.bytes);
    set('a', { ...API.tags, health: 'warning' });
    expect(reply(WEB.document.bytes)).toBe('a');
    expect([listed(), replica.counters.get('drop:services-digest')]).toEqual([['web:8080 warning'], 1]);
    expect(reply(API.document.bytes)).toBe('peer');
    expect([listed(), replica.statements.stored.documents]).toEqual([['api:8080 warning'], 1]);
  });

  it.each([
    [7, ['web']],
    [8, []],
  ])('asks peers for the services of an absent member: %i misses yield %j', (misses, names) => {
    const absent = member('a', { tags: new Map(Object.entries(WEB.tags)), status: 'failed' });
    const { replica, reply, listed } = rig(absent);
    replica.membersChanged(0, ['a']);
    for (let miss = 0; miss < misses; miss += 1) expect(reply(new Uint8Array())).toBe('peer');
    reply(WEB.document.bytes);
    expect(replica.catalog.instancesOf(absent).map(({ name }) => name)).toEqual(names);
    expect([listed(), replica.catalog.pending()]).toEqual([[], []]);
  });

  it('does not revive old instances when a failed member returns with other services', () => {
    const { set, reply, listed } = rig();
    set('a', WEB.tags);
    reply(WEB.document.bytes);
    set('a', WEB.tags, 'failed');
    expect(listed()).toEqual(['web:8080 failed']);
    set('a', API.tags);
    expect(listed()).toEqual([]);
  });

  it('withholds the role of a new member during a fetch, and keeps the role of a known member', () => {
    const { set, reply, listed } = rig();
    set('known', { role: 'web', port: '81' });
    set('known', { role: 'web', port: '81', ...WEB.tags });
    set('new', { role: 'web', port: '82', ...WEB.tags });
    expect(listed()).toEqual(['web:81 passing']);
    reply(WEB.document.bytes);
    expect(listed()).toEqual(['web:8080 passing', 'web:8080 passing']);
  });

  it.each([
    [{ role: 'Web', port: '70000' }, ['web:0 passing']],
    [{ role: 'web', 'reeve.services': 'nonsense' }, ['web:0 passing']],
    [{ role: 'web\nserver x' }, []],
  ])('turns the tags %j into %j', (tags, expected) => {
    const { set, listed } = rig();
    set('a', tags);
    expect(listed()).toEqual(expected);
  });

  it('reports an invalid document and does not fetch it again', () => {
    const { replica, set, reply } = rig();
    const bytes = bytesOfText('{"services":[{"id":1}]}');
    set('a', { 'reeve.services': `${digestOf(bytes)}.A` });
    expect([reply(bytes), reply(bytes)]).toEqual(['a', undefined]);
    expect(catalogProblems(0, replica)[0]?.text).toContain('ignores the services of a');
  });

  it('limits concurrent fetches, and reports overdue fetches', () => {
    const { replica, requests, set } = rig();
    for (let port = 1; port <= 40; port += 1)
      set(`n${port}`, statementOf([definition('web', { port })]).tags);
    replica.tick(60_000);
    expect(requests).toHaveLength(MAX_CONCURRENT_FETCHES);
    expect(catalogProblems(60_000, replica)[0]?.text).toContain('and 37 more');
  });

  it('keeps the list of a service when only another service changes', () => {
    const { replica, set, reply } = rig();
    const both = [definition('api'), definition('web')];
    set('a', statementOf(both).tags);
    reply(statementOf(both).document.bytes);
    const web = replica.catalog.instances('WEB');
    set('a', statementOf(both, { api: 'failing' }).tags);
    expect(replica.catalog.instances('web')).toBe(web);
    expect(replica.catalog.instances('api')[0]?.healthy).toBe(false);
  });
});

it('stores documents of 32 MiB in all, and leaves further members pending', () => {
  const { replica, set, reply, listed } = rig();
  const filler = statementOf([definition('filler')]);
  set('filler', filler.tags);
  replica.restore([
    { ...filler.document, bytes: new Uint8Array(32 * 1_024 * 1_024 - WEB.document.bytes.length) },
  ]);
  set('a', WEB.tags);
  reply(WEB.document.bytes);
  set('b', API.tags);
  reply(API.document.bytes);
  expect([listed(), replica.catalog.pending()]).toEqual([['filler:8080 passing', 'web:8080 passing'], ['b']]);
});
