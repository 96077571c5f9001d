import { expect, it } from 'vitest';
import { describeEvent } from '../../../src/events/event.ts';
import { query, user } from './samples.ts';

it("describes each kind of event as Serf's log does", () => {
  const events = [{ type: 'member-join', members: [] } as const, user('deploy', 1), query('load')];
  expect(events.map(describeEvent)).toEqual(['member-join', 'user-event: deploy', 'query: load']);
});
