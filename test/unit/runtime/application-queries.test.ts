import { expect, it } from 'vitest';
import { decodeReport } from '../../../src/api/query-reports.ts';
import { EventBus } from '../../../src/events/bus.ts';
import { ApplicationQueries } from '../../../src/runtime/application-queries.ts';

it('reports only a query that it has received, and that no subscription has taken', async () => {
  const bus = new EventBus();
  const reader = bus.subscribe({ capacity: 1, filter: [{ type: 'query', name: 'reload' }] });
  const queries = new ApplicationQueries(bus, (_ltime, id) => (id < 3 ? ({ id } as never) : 'missing'));
  queries.received({ type: 'query', id: 1, name: 'reload' } as never);
  queries.received({ type: 'query', id: 2, name: 'relaod' } as never);
  await reader.return();
  const resultOf = (id: number) => decodeReport(queries.replyTo({ ltime: '1', id, ageMs: 0 }))?.result;
  expect([1, 2, 3].map(resultOf)).toEqual([undefined, 'no handler', undefined]);
});
