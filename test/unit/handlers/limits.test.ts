import { describe, expect, it, vi } from 'vitest';
import type { UserEvent } from '../../../src/events/event.ts';
import type { NamedHandlerSpec } from '../../../src/handlers/config/named-handler.ts';
import type { Job } from '../../../src/handlers/handler.ts';
import { lineSplitter } from '../../../src/handlers/kinds/persistent/acknowledgements.ts';
import { Feed } from '../../../src/handlers/kinds/persistent/feed.ts';
import { LostList } from '../../../src/handlers/user-events/lost-list.ts';
import { UnfinishedEvents } from '../../../src/handlers/user-events/unfinished.ts';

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
  it('are overtaken by a later success for the newest 50 names', () => {
    const list = new LostList('payload', () => {});
    for (let i = 0; i <= 50; i += 1) list.succeeded(user(`e${i}`, 2), false);
    expect(['e0', 'e1'].map((name) => list.overtakes(user(name)))).toEqual([false, true]);
  });

  it('include 1024 queued events, and beyond that the newest of 50 names', () => {
    const unfinished = new UnfinishedEvents(() => {});
    for (let i = 0; i < 1_024; i += 1) unfinished.add(user('e', i));
    for (let i = 0; i <= 50; i += 1) unfinished.add(user(`e${i}`));
    expect([unfinished.listed.length, [...unfinished.overflow]]).toEqual([1_074, [['e50', 1]]]);
  });

  it('include 128 gaps, and only a count for further ones', () => {
    const list = new LostList('payload', () => {});
    for (let i = 0; i <= 128; i += 1) list.addGap({ name: `e${i}`, ltime: 1, at: 0 });
    expect([list.gaps.length, [...list.unlisted]]).toEqual([128, [['e128', 1]]]);
  });
});
