import { describe, expect, it, vi } from 'vitest';
import type { UserEvent } from '../../../src/events/event.ts';
import type { NamedHandlerSpec } from '../../../src/handlers/config/named-handler.ts';
import type { Handler, Job } from '../../../src/handlers/handler.ts';
import { lineSplitter } from '../../../src/handlers/kinds/persistent/acknowledgements.ts';
import { Feed } from '../../../src/handlers/kinds/persistent/feed.ts';
import { countOf, LostEvents } from '../../../src/handlers/user-events/lost.ts';
import { PendingEvents } from '../../../src/handlers/user-events/pending.ts';

const user = (name: string, ltime = 1): UserEvent => ({
  type: 'user',
  name,
  ltime,
  payload: null,
  coalesce: false,
});

describe('a persistent handler', () => {
  it('can answer only the newest 1024 queries', () => {
    const spec = { acknowledge: false, queue: { limit: 10, overflow: 'drop-oldest' } } as NamedHandlerSpec;
    const feed = new Feed({ spec });
    for (let id = 1; id <= 1_025; id += 1) {
      feed.offer({
        event: { type: 'query', id, name: 'q', ltime: id, payload: null },
        cause: 'event',
      } as Job);
      feed.next();
    }
    expect([feed.takeQuery(1), feed.takeQuery(2)]).toEqual([undefined, 2]);
  });

  it.each([65_792, 65_793])(
    'has the first 65536 and the last 256 characters read of a line of %i',
    (length) => {
      const lengths: number[] = [];
      const read = lineSplitter((line) => lengths.push(line.length));
      for (const chunk of [`${'x'.repeat(length)}\n`, 'x'.repeat(length), '\nok\n']) read(Buffer.from(chunk));
      expect(lengths).toEqual([65_792, 65_792, 2]);
    },
  );

  it('has at most 65792 characters of an unfinished line buffered', () => {
    const read = lineSplitter(() => {});
    const split = vi.spyOn(String.prototype, 'split');
    for (let i = 0; i < 3; i += 1) read(Buffer.alloc(65_536, 'x'));
    const searched = split.mock.contexts.map((text) => String(text).length);
    split.mockRestore();
    expect(searched).toEqual([65_536, 131_072, 131_328]);
  });
});

describe('lost events', () => {
  const loss = (event: UserEvent) => ({ handler: 'h', event, cause: 'failed' as const, at: 0 });

  it('are superseded by a later success for the newest 50 names', () => {
    const lost = new LostEvents();
    for (let i = 0; i <= 50; i += 1) lost.succeeded('h', user(`e${i}`, 2));
    for (const name of ['e0', 'e1']) lost.add(loss(user(name)));
    expect(lost.all(0).map(({ event }) => event.name)).toEqual(['e0']);
  });

  it.each([100, 101])('are all counted, but saved with the IDs of 100 of %i', (count) => {
    const events = Array.from({ length: count }, (_, i) => user('e', i + 1));
    const lost = new LostEvents();
    for (const event of events) lost.add(loss(event));
    for (const saved of [countOf(events), lost.get('h', 'e')])
      expect([saved?.earlier, saved?.counted?.length]).toEqual([count - 1, 100]);
  });

  it('include the queued events of the newest 50 names', () => {
    const [pending, handler] = [new PendingEvents(), {} as Handler];
    for (let i = 0; i <= 50; i += 1) pending.add(handler, user(`e${i}`));
    expect([pending.newest().length, pending.newest()[0]?.event.name]).toEqual([50, 'e1']);
  });
});
