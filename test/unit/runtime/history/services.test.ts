import { expect, it } from 'vitest';
import { SERVICES_TAG } from '../../../../src/api/services.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { explainMemberServices, explainNamedService } from '../../../../src/features/why/services.ts';
import { buildInstances } from '../../../../src/runtime/catalog/instances.ts';
import { HistoryRecorder } from '../../../../src/runtime/history/recorder.ts';
import { member } from '../../../support/member.ts';

const definitions = ['api', 'web'].map((id) => ({
  id,
  name: id,
  port: 80,
  address: '',
  tags: [],
  weight: 1,
}));
const catalog = {
  instancesOf: (one: MemberInfo) =>
    buildInstances(one, { definitions, health: one.tags.get(SERVICES_TAG)?.split('.')[1] ?? '' }),
};
/** In the health field of the tag, `A` means that both services pass, and `C` means that api fails. */
const host = (name: string, tag: string): MemberInfo =>
  member(name, { tags: new Map([[SERVICES_TAG, tag]]) });
const now = new Date();

function record(name: string, before: string, after: string) {
  const values = { state_dir: '', history_size: 100, history_age: 1e10 };
  const history = new HistoryRecorder({ nodeName: 'me', values, now: () => now, warn: () => undefined });
  history.catalog = catalog;
  history.finding({ type: 'update', before: host(name, before), member: host(name, after) });
  return history.journal.entries({ types: ['update'] });
}

it.each([
  ['app1', 'one.A', 'one.C', ['service api is failing']],
  ['me', 'one.C', 'one.A', ['service api is passing']],
  ['app1', 'one.A', 'two.A', ['service definitions changed']],
  ['me', 'one.A', 'one.A', []],
])('records the change of the services tag of %s from %s to %s as %j', (name, before, after, texts) => {
  expect(record(name, before, after).map(({ text }) => text)).toEqual(texts);
});

it('explains which service of a live member is failing, and since when', () => {
  const subject = {
    member: host('app1', 'one.C'),
    isSelf: false,
    updates: record('app1', 'one.A', 'one.C'),
    now,
  };
  expect(explainMemberServices(catalog, subject)).toEqual({
    isImpaired: true,
    sentences: [
      'app1 provides 2 services: api and web.',
      expect.stringMatching(/^The service api on app1 is failing \(since \d\d:\d\d/),
    ],
    next: [expect.stringContaining('on app1, reeve checks')],
  });
});

it.each(['alive', 'failed'] as const)(
  'counts the role of a member that is %s among its services',
  (status) => {
    const tags = new Map([...host('app1', 'one.A').tags, ['role', 'db']]);
    const subject = { member: member('app1', { tags, status }), isSelf: false, updates: [], now };
    expect(explainMemberServices(catalog, subject).sentences).toEqual([
      expect.stringMatching(/3 services: .*db/),
    ]);
  },
);

it('explains a service by listing its unhealthy instances', () => {
  const members = [
    host('a', 'one.A'),
    host('b', 'one.C'),
    { ...host('c', 'one.A'), status: 'failed' as const },
  ];
  expect(
    explainNamedService(members.flatMap(catalog.instancesOf).filter(({ id }) => id === 'api')),
  ).toMatchObject({
    verdict: 'api is a service with 1 of 3 instances healthy.',
    sentences: ['The instance api on b is failing.', 'The instance api is down, because c has failed.'],
  });
  expect(explainNamedService([])).toBeUndefined();
});
