import { describe, expect, it } from 'vitest';
import type { HistoryEntry } from '../../../../src/api/history.ts';
import { type Fact, Journal } from '../../../../src/runtime/history/journal.ts';
import type { RecordStore } from '../../../../src/system/platform/record-file.ts';

const START = Date.parse('2026-12-22T14:00:00Z');
const DAY = 86_400_000;

/** A journal whose clock stands still until it is moved. */
function journal({ entries = 100, ageMs = 30 * DAY, store }: Partial<Options> = {}) {
  let now = START;
  let offset = 0;
  const kept = new Journal(
    { entries, ageMs },
    store,
    () => new Date(now + offset),
    () => now,
  );
  return {
    kept,
    pass: (ms: number) => {
      now += ms;
    },
    setOffset: (ms: number) => {
      offset = ms;
    },
    nodes: () => kept.entries().map(({ type, node }) => `${type} ${node ?? ''}`.trim()),
  };
}

interface Options {
  readonly entries: number;
  readonly ageMs: number;
  readonly store: RecordStore<HistoryEntry>;
}

const joined = (node: string): Fact => ({ type: 'join', node });

/** A store that rewrites its whole content for every entry. */
function compactingStore(): RecordStore<HistoryEntry> {
  let saved: readonly HistoryEntry[] = [];
  let all = (): readonly HistoryEntry[] => saved;
  return {
    load: (current) => {
      all = current;
      return saved;
    },
    save: async () => {
      saved = all();
    },
    close: async () => {},
  };
}

describe('the journal', () => {
  it('numbers what it keeps and filters it', () => {
    const { kept, pass } = journal();
    const first = kept.add(joined('web1'));
    pass(60_000);
    kept.add({ type: 'accused', node: 'web1', by: 'db1' });
    kept.add({ type: 'failed', node: 'db1', proof: 'timeout' });
    expect(first).toEqual({ id: START, at: '2026-12-22T14:00:00.000Z', type: 'join', node: 'web1' });
    const found = (filter: Parameters<typeof kept.entries>[0]) =>
      kept.entries(filter).map(({ type }) => type);
    expect(found({})).toEqual(['join', 'accused', 'failed']);
    expect(found({ after: first.id })).toEqual(['accused', 'failed']);
    expect(found({ since: new Date(START + 1).toISOString() })).toEqual(['accused', 'failed']);
    expect(found({ until: new Date(START + 1).toISOString() })).toEqual(['join']);
    expect(found({ node: (name) => name === 'db1' })).toEqual(['accused', 'failed']);
    expect(found({ types: ['join', 'failed'], limit: 1 })).toEqual(['failed']);
    expect(found({ limit: 0 })).toEqual([]);
  });

  it('finds the maintenance and the checks of others by their tags', () => {
    const { kept } = journal();
    kept.add({ type: 'update', node: 'a', changed: ['maint'] });
    kept.add({ type: 'update', node: 'b', changed: ['health', 'role'] });
    kept.add({ type: 'maint', node: 'self' });
    const found = (type: string) => kept.entries({ types: [type] }).map(({ node }) => node);
    expect([found('maint'), found('check'), found('update')]).toEqual([['a', 'self'], ['b'], ['a', 'b']]);
  });

  it('never reuses a number after a restart that saved nothing', () => {
    const before = journal().kept;
    const last = [1, 2, 3].map(() => before.add(joined('a'))).at(-1);
    const later = journal();
    later.pass(1_000);
    expect(later.kept.add(joined('a')).id).toBeGreaterThan(last?.id ?? 0);
  });

  it('keeps members and their failures through a flood of events and suspicions', () => {
    const { kept, nodes } = journal({ entries: 100 });
    kept.add({ type: 'start' });
    kept.add({ type: 'failed', node: 'db1' });
    for (let n = 0; n < 1_000; n += 1) {
      kept.add({ type: 'event', name: `e${n}` });
      kept.add({ type: 'suspect', node: `n${n}`, by: 'liar' });
      kept.add({ type: 'handler', name: 'h', ok: true });
    }
    expect(nodes()).toEqual(expect.arrayContaining(['start', 'failed db1', 'suspect n999']));
    expect(kept.entries().length).toBeLessThanOrEqual(100);
  });

  it("keeps the entry that set a member's status after other entries of that time are evicted", () => {
    const { kept, pass, nodes } = journal({ entries: 10, ageMs: DAY });
    kept.add({ type: 'failed', node: 'db1', by: 'web1' });
    for (let n = 0; n < 20; n += 1) kept.add({ type: 'update', node: 'web1' });
    pass(2 * DAY);
    expect(nodes()).toEqual(['failed db1']);
    expect(kept.statusOf('db1')).toMatchObject({ type: 'failed', by: 'web1' });
    kept.add({ type: 'reap', node: 'db1' });
    expect(kept.statusOf('db1')).toBeUndefined();
    expect(nodes()).toEqual(['reap db1']);
  });

  it('lists its entries again after a wall clock in the future is corrected, also after a compaction', () => {
    const store = compactingStore();
    const before = journal({ store });
    before.kept.add({ type: 'event', node: 'before' });
    before.pass(DAY - 1_000);
    before.setOffset(365 * DAY);
    before.pass(60_000);
    before.kept.add({ type: 'event', node: 'meanwhile' });
    expect(before.nodes()).toEqual(['event meanwhile']);
    const restarted = journal({ store });
    restarted.setOffset(365 * DAY);
    restarted.kept.add({ type: 'start' });
    for (const { setOffset } of [before, restarted]) setOffset(0);
    expect(before.nodes()).toEqual(['event before', 'event meanwhile']);
    expect(restarted.nodes()).toEqual(['event before', 'event meanwhile', 'start']);
  });

  it('deletes entries that have been expired for a day, even behind an entry from the future', () => {
    const store = compactingStore();
    const { kept, pass, setOffset } = journal({ store, ageMs: DAY });
    setOffset(365 * DAY);
    kept.add({ type: 'event', node: 'future' });
    setOffset(0);
    for (const node of ['0', '1', '2', '3']) {
      kept.add({ type: 'event', node });
      pass(DAY);
    }
    expect(store.load(() => []).map(({ node }) => node)).toEqual(['future', '1', '2', '3']);
  });

  it('reports the point from which it is complete', () => {
    const { kept } = journal({ entries: 10 });
    expect([kept.first, kept.last]).toEqual([0, 0]);
    const { id } = kept.add(joined('a'));
    expect(kept.first).toBe(id);
    for (let n = 0; n < 10; n += 1) kept.add({ type: 'update', node: 'a' });
    expect(kept.entries({ after: kept.first - 1 })).toHaveLength(4);
    expect(kept.last - kept.first).toBe(3);
  });

  it('notifies followers until it is closed', async () => {
    const { kept } = journal();
    kept.add(joined('before'));
    const reader = kept.follow({ capacity: 10 });
    kept.add(joined('a'));
    kept.add(joined('b'));
    await kept.close();
    const told: (string | undefined)[] = [];
    for await (const { node } of reader) told.push(node);
    expect(told).toEqual(['a', 'b']);
  });

  it('continues from the entries of the previous run', () => {
    const saved: HistoryEntry[] = [];
    const store = {
      load: () => [...saved],
      save: async (entry: HistoryEntry) => void saved.push(entry),
      close: async () => {},
    };
    journal({ store }).kept.add({ type: 'failed', node: 'db1' });
    const { kept, nodes } = journal({ store });
    expect(kept.add({ type: 'start' }).id).toBe(START + 1);
    expect(nodes()).toEqual(['failed db1', 'start']);
    expect(kept.statusOf('db1')?.type).toBe('failed');
  });
});
