import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { UserEvents } from '../../../../src/serf/events/user-events.ts';
import { decodePushPull } from '../../../../src/serf/members/push-pull.ts';
import { bench } from '../../../support/machines/serf-parts.ts';
import { frozenPath, releasesSince } from '../../../support/releases.ts';

it.each(releasesSince('0.12.0'))('an event keeps its age in a restart from release %s', (release) => {
  const { pushPull } = JSON.parse(readFileSync(frozenPath(release, 'resume.json'), 'utf8'));
  const [slot] = decodePushPull(Buffer.from(pushPull, 'base64'), expect.unreachable).events;
  const on = bench();
  const events = new UserEvents(on.context, on.queues, on.pipeline, {
    synced: () => undefined,
    seen: () => undefined,
    eventNames: () => undefined,
  });
  events.markSeen(0, slot);
  expect(events.slots(2_000)[0].events).toMatchObject([{ name: 'deploy', ageSeconds: 5 }]);
  const copy = { ltime: slot.ltime, name: 'deploy', payload: Buffer.from('v42'), coalesce: true };
  expect(events.receive(2_000, copy)).toBe(false);
});
