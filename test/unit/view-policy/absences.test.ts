import { describe, expect, it } from 'vitest';
import { CodedError } from '../../../src/base/errors.ts';
import type { MemberInfo } from '../../../src/events/event.ts';
import { listedInstances } from '../../../src/features/render/template/listed-instances.ts';
import { Absences } from '../../../src/view-policy/absences.ts';
import { placeOf, type ViewEntry } from '../../../src/view-policy/entries.ts';
import type { SchedulerOptions } from '../../../src/view-policy/types.ts';
import { select, viewFilter } from '../../../src/view-policy/view.ts';
import { clusterFacts } from '../../support/member.ts';
import { ALIVE_ONLY, member } from './samples.ts';

const servicesOfA = (id: string, name: string) => ({
  ...listedInstances([{ node: 'a', id, name, port: 80 }], (why) => new CodedError('ERR_MEMBERS_FILE', why)),
  pending: () => [],
});

function absences(
  now: MemberInfo | MemberInfo[],
  filter = ALIVE_ONLY,
  services = servicesOfA('main', 'web'),
): Absences {
  return new Absences(
    clusterFacts([now].flat(), { services }),
    { self: 'me', filter } as SchedulerOptions,
    new Set(),
  );
}

const a = member('a');
const hostA = { node: 'a', place: placeOf(a) };
const NOTHING = select([], ALIVE_ONLY, 'me');

describe('an absent member', () => {
  it.each([
    ['left', true],
    ['leaving', true],
    ['failed', false],
  ] as const)('that is %s is excluded from the quorum: %s', (status, hasLeft) => {
    expect(absences(member('a', status)).hasLeft(hostA)).toBe(hasLeft);
  });

  it.each([
    ['left', 'any', true],
    ['failed', 'in', true],
    ['failed', 'any', false],
  ] as const)(
    'in maintenance that is %s, with service=%s, is withdrawn: %s',
    (status, service, isWithdrawn) => {
      const drained = member('a', status, { maint: 'new disk' });
      expect(absences(drained, viewFilter({ service })).hasWithdrawn(hostA)).toBe(isWithdrawn);
    },
  );

  it.each([
    ['alive', true],
    ['failed', false],
  ] as const)(
    'whose address belongs to another member that is %s is withdrawn: %s',
    (status, isWithdrawn) => {
      const now = [member('a', 'failed'), member('b', status, {}, a.addr)];
      expect(absences(now).isWithdrawn(a, NOTHING)).toBe(isWithdrawn);
    },
  );

  it('is withdrawn if the operator has changed the filter, but lost if it has only failed', () => {
    const failed = member('a', 'failed');
    expect(absences(failed, viewFilter({ name: 'b' })).isWithdrawn(a, NOTHING)).toBe(true);
    expect(absences(failed).isWithdrawn(a, NOTHING)).toBe(false);
  });
});

describe('an absent service instance', () => {
  const WEB = viewFilter({ provides: 'web' });
  const entry = select([a], WEB, 'me', servicesOfA('main', 'web')).members[0] as ViewEntry;

  it('is withdrawn if the operator now selects another service', () => {
    expect(absences(a, viewFilter({ provides: 'db' })).isWithdrawn(entry, NOTHING)).toBe(true);
  });

  it.each([
    ['main', 'web', false],
    ['main', 'db', true],
    ['other', 'web', true],
  ])('whose member now offers %s of the service %s is withdrawn: %s', (id, name, isWithdrawn) => {
    expect(absences(a, WEB, servicesOfA(id, name)).isWithdrawn(entry, NOTHING)).toBe(isWithdrawn);
  });

  it("is withdrawn if it was deregistered, even if its member's role has changed too", () => {
    const now = member('a', 'alive', { role: 'db' });
    expect(absences(now, WEB, servicesOfA('other', 'api')).isWithdrawn(entry, NOTHING)).toBe(true);
  });

  it.each([
    ['a registered service has replaced it', 'web', 'web', true],
    ['the role has changed', 'wbe', 'api', false],
  ])(
    'that came from the role tag, if %s (role %s, service %s), is withdrawn: %s',
    (_, role, name, isWithdrawn) => {
      const services = servicesOfA('main', name);
      const [ofRole] = select(
        [member('a', 'alive', { role: 'web' })],
        WEB,
        'me',
        servicesOfA('main', 'api'),
      ).members;
      const now = member('a', 'alive', { role });
      expect(absences(now, WEB, services).isWithdrawn(ofRole as ViewEntry, NOTHING)).toBe(isWithdrawn);
    },
  );
});
