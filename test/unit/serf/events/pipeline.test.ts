import { expect, it } from 'vitest';
import { EventPipeline } from '../../../../src/serf/events/pipeline.ts';
import { bench } from '../../../support/machines/serf-parts.ts';

it('never marks a late query as stale, nor an event because of a query with its name', () => {
  const published = [];
  const on = bench({ effects: { publish: (event) => void published.push(event) } });
  const pipeline = new EventPipeline(on.context, [], () => {});
  const events = [
    { type: 'query', name: 'deploy', ltime: 9 },
    { type: 'query', name: 'deploy', ltime: 8 },
    { type: 'user', name: 'deploy', ltime: 1, coalesce: false },
  ];
  for (const event of events) pipeline.accept(0, event);
  expect(published).toEqual(events);
});
