import { expect, it } from 'vitest';
import { BufferedMembers, MAX_BUFFERED_TRANSITIONS } from '../../../src/events/coalesce-members.ts';
import { BufferedUserEvents, MAX_BUFFERED_USER_EVENTS } from '../../../src/events/coalesce-users.ts';
import { member, user } from './samples.ts';

it('counts every transition of a flapping member towards the limit', () => {
  const [held, flapping] = [new BufferedMembers(), member('a')];
  for (let count = 0; count < MAX_BUFFERED_TRANSITIONS; count += 1)
    held.add(count % 2 ? 'member-failed' : 'member-join', flapping);
  expect(held.full).toBe(true);
});

it('counts user events with equal times towards the limit, until they are superseded or taken', () => {
  const [superseded, taken] = [new BufferedUserEvents(), new BufferedUserEvents()];
  for (const held of [superseded, taken]) {
    for (let count = 0; count < MAX_BUFFERED_USER_EVENTS; count += 1) held.add(user('a', 1));
    expect(held.full).toBe(true);
  }
  superseded.add(user('a', 2));
  taken.takeName('a');
  expect([superseded.full, taken.full]).toEqual([false, false]);
});
