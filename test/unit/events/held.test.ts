import { expect, it } from 'vitest';
import { HeldMembers, MAX_HELD_TRANSITIONS } from '../../../src/events/coalesce-members.ts';
import { HeldUserEvents, MAX_HELD_USER_EVENTS } from '../../../src/events/coalesce-users.ts';
import { member, user } from './samples.ts';

it('counts every transition of a flapping member towards the limit', () => {
  const [held, flapping] = [new HeldMembers(), member('a')];
  for (let count = 0; count < MAX_HELD_TRANSITIONS; count += 1)
    held.hold(count % 2 ? 'member-failed' : 'member-join', flapping);
  expect(held.full).toBe(true);
});

it('counts user events with equal times towards the limit, until they are superseded or taken', () => {
  const [superseded, taken] = [new HeldUserEvents(), new HeldUserEvents()];
  for (const held of [superseded, taken]) {
    for (let count = 0; count < MAX_HELD_USER_EVENTS; count += 1) held.hold(user('a', 1));
    expect(held.full).toBe(true);
  }
  superseded.hold(user('a', 2));
  taken.takeName('a');
  expect([superseded.full, taken.full]).toEqual([false, false]);
});
