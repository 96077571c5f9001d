import { describe, expect, it } from 'vitest';
import type { MemberRecord } from '../../../../src/api/health.ts';
import { dutiesOf } from '../../../../src/servers/ui/model/duties.ts';
import { describeEntry } from '../../../../src/servers/ui/model/format.ts';
import { facetsOf, findServices } from '../../../../src/servers/ui/model/search.ts';
import { endpointOf, summariesOf } from '../../../../src/servers/ui/model/services.ts';
import { fakeServices } from '../../../support/page/fake-services.ts';
import { headlineFor } from './headline-of.ts';

function member(name: string, tags: Record<string, string> = {}): MemberRecord {
  const common = { address: '10.0.0.1', port: 7946, agent: 'reeve 0.2.0', self: false };
  return { ...common, name, status: 'alive', tags: { role: 'web', ...tags } };
}

const MEMBERS = [member('web1', { dc: 'fra' }), member('web2')];

describe('the headline', () => {
  it.each<[string[], string | undefined]>([
    [[], undefined],
    [['web1/api'], 'Service api is failing on web1.'],
    [['web1/api', 'web2/web'], 'Services api and web are failing on web2 and web1.'],
    [['web1/api', 'web2/api'], 'Service api is down.'],
  ])('with the failing instances %j reports %j', (failing, expected) => {
    expect(headlineFor(MEMBERS, { services: fakeServices(MEMBERS, new Set(failing)) }).problem).toBe(
      expected,
    );
  });

  it.each<[MemberRecord[], string[], string]>([
    [MEMBERS, [], 'Problems on web1 and web2. All 2 members are alive.'],
    [
      MEMBERS,
      ['web1/api'],
      'Service api is failing on web1. Problems also on web2. All 2 members are alive.',
    ],
    [
      [member('web1', { health: 'failing' }), member('web2')],
      [],
      'The checks of web1 are failing. Problems also on web2. All 2 members are alive.',
    ],
    [[member('web1')], [], 'Problems on web1. This node is alone.'],
  ])('names a member with a failed handler only once (%#)', (members, failing, expected) => {
    const handler = { what: 'handler', severity: 'warning', text: '', next: '' } as const;
    const reported = [{ ...handler, members: members.map(({ name }) => name) }];
    const { problem, rest } = headlineFor(members, {
      services: fakeServices(members, new Set(failing)),
      problems: reported,
    });
    expect(`${problem} ${rest}`).toBe(expected);
  });

  it('reports a failing host check once, and not for each service', () => {
    const members = [member('web1', { health: 'failing' }), member('web2')];
    expect(headlineFor(members, { services: fakeServices(members, new Set()) }).problem).toBe(
      'The checks of web1 are failing.',
    );
  });
});

describe('the list of services', () => {
  const services = fakeServices(MEMBERS, new Set(['web2/web']));

  it('starts with the services that have problems', () => {
    expect(summariesOf(services).map(({ name, worst }) => `${name} ${worst}`)).toEqual([
      'web failing',
      'api passing',
    ]);
  });

  it.each([
    ['web', ['web 1/2']],
    ['failing', ['web 0/1']],
    ['dc=fra :9000', ['api 1/1']],
    ['API green', ['api 1/1']],
    ['missing', []],
  ])('is reduced by the search %j to %j', (text, expected) => {
    const found = findServices(text, services, MEMBERS);
    expect(found.map(({ name, healthy, total }) => `${name} ${healthy}/${total}`)).toEqual(expected);
  });

  it('puts an IPv6 address in brackets, and omits an unknown port', () => {
    expect(endpointOf({ address: 'fd00::1', port: 80 })).toBe('[fd00::1]:80');
    expect(endpointOf({ address: 'fd00::1', port: 0 })).toBe('fd00::1');
  });
});

describe('internal tags', () => {
  const owner = member('web1', { duties: 'vip', 'duty.vip': '3', 'reeve.services': 'x.A' });

  it('name a duty owner only if the member is an alive reeve agent', () => {
    expect(dutiesOf(owner)).toEqual(['vip']);
    expect(dutiesOf({ ...owner, status: 'failed' })).toEqual([]);
    expect(dutiesOf({ ...owner, agent: '' })).toEqual([]);
  });

  it('do not appear in the tag filter or in events', () => {
    expect(facetsOf([owner, member('web2')])).toEqual([]);
    expect(
      describeEntry({ id: 1, at: '', type: 'update', changed: ['duties', 'duty.vip', 'reeve.services'] }),
    ).toBe('changed its duties and its services');
  });
});
