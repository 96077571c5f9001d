import { describe, expect, it } from 'vitest';
import { MAX_SETTINGS, MAX_SETTINGS_BYTES } from '../../../../../src/api/settings.ts';
import { MAX_DIRECT_BODY_BYTES } from '../../../../../src/base/direct.ts';
import { seededRandom } from '../../../../../src/base/random.ts';
import {
  Copy,
  type Entry,
  MAX_MERGED_BYTES,
  MAX_MERGED_SETTINGS,
  MAX_TOMBSTONES,
  MAX_WRITERS,
  merge,
} from '../../../../../src/features/settings/core/copy.ts';
import {
  decodeMessage,
  encodeMessage,
  MAX_WALL_CLOCK,
} from '../../../../../src/features/settings/core/messages.ts';
import { type CopyChange, RETENTION_MS, Replica } from '../../../../../src/features/settings/core/replica.ts';

let seed = 0;

function replica(copy = Copy.EMPTY, age = 0, changes: CopyChange[] = []): Replica {
  seed += 1;
  const parts = { self: 'n', random: seededRandom(seed), save: () => {} };
  return new Replica({ ...parts, changed: (change) => changes.push(change) }, { copy, age }, 60_000);
}

const set = (to: Replica, key: string, value: string | undefined, at = 1_000) =>
  to.write({ key, value, by: 'op', at });
const send = ({ copy, age }: Replica, to: Replica) =>
  to.receive(0, { digest: copy.digest, age, isCurrent: true, copy });
const values = ({ copy }: Replica) => Object.fromEntries(copy.live.map(({ key, value }) => [key, value]));

/** A copy in which each entry has its own writer. */
function copyOf(count: number, prefix: string, fields: (index: number) => Partial<Entry>): Copy {
  const entries = Array.from({ length: count }, (_, i): Entry => {
    const writer = `${prefix}${i}`;
    return { key: writer, writer, seq: 1, clock: i, at: i, age: 0, node: 'n', by: 'op', ...fields(i) };
  });
  return new Copy({
    entries,
    writers: entries.map(({ writer, seq, at }) => ({ id: writer, seq, at })),
    floor: 0,
  });
}

describe('the order of writes', () => {
  it('keeps concurrent writes of different keys, and the later write of one key', () => {
    const [a, b] = [replica(), replica()];
    set(a, 'x', 'a');
    set(a, 'both', 'late', 2_000);
    set(b, 'y', 'b');
    set(b, 'both', 'early');
    send(a, b);
    expect(values(b)).toEqual({ both: 'late', x: 'a', y: 'b' });
  });

  it('lets a slow clock replace the value of an absurd clock, and does not disturb other keys', () => {
    const [a, b] = [replica(), replica()];
    expect(set(a, 'x', 'future', 1e300).at).toBe(MAX_WALL_CLOCK);
    send(a, b);
    set(b, 'x', 'now', -5);
    expect(set(b, 'y', 'now').clock).toBe(1_000);
    send(b, a);
    expect(values(a)).toEqual({ x: 'now', y: 'now' });
  });

  it('can replace a value that has the highest possible clock', () => {
    const frozen = copyOf(1, 'k', () => ({
      value: 'old',
      clock: Number.MAX_SAFE_INTEGER,
      at: MAX_WALL_CLOCK,
    }));
    const [a, b] = [replica(frozen), replica(frozen)];
    set(a, 'k0', 'new');
    send(a, b);
    expect(values(b)).toEqual({ k0: 'new' });
  });
});

describe('a long absence', () => {
  /** The cluster has deleted `gone`, and the tombstone has expired. The absent member has a write of its own. */
  function afterAbsence(changes: CopyChange[] = []) {
    const first = replica();
    set(first, 'kept', '1');
    set(first, 'gone', '1');
    const absent = replica(first.copy, 0, changes);
    set(absent, 'own', '1');
    set(first, 'gone', undefined);
    const cluster = replica(first.copy, RETENTION_MS + 1);
    send(cluster, cluster);
    expect([...cluster.copy.entries.keys()]).toEqual(['kept']);
    return { absent, cluster };
  }

  it('makes the member discard its copy and report its lost writes', () => {
    const changes: CopyChange[] = [];
    const { absent, cluster } = afterAbsence(changes);
    send(absent, cluster);
    send(cluster, absent);
    expect([values(absent), values(cluster)]).toEqual([{ kept: '1' }, { kept: '1' }]);
    expect(changes.at(-1)?.discarded).toMatchObject([{ key: 'own' }]);
  });

  it('does not bring a key back through a new member', () => {
    const { absent, cluster } = afterAbsence();
    const joiner = replica();
    send(absent, joiner);
    send(joiner, cluster);
    send(cluster, joiner);
    expect([values(joiner), values(cluster)]).toEqual([{ kept: '1' }, { kept: '1' }]);
  });

  it('does not bring a key back if the other side has also kept running', () => {
    const { absent, cluster } = afterAbsence();
    send(replica(absent.copy, RETENTION_MS), cluster);
    expect(values(cluster)).toEqual({ kept: '1', own: '1' });
  });

  it('is not assumed when a young cluster joins an old cluster', () => {
    const { cluster } = afterAbsence();
    const young = replica();
    set(young, 'new', '1');
    send(cluster, young);
    expect(values(young)).toEqual({ kept: '1', new: '1' });
  });
});

describe('limits', () => {
  it.each([
    ['', 'v', 'not a valid key'],
    ['a b', 'v', 'not a valid key'],
    ['k', '\u001b[2J', 'control character'],
    ['k', '\udc80', 'not valid UTF-8'],
    ['k', 'é'.repeat(MAX_SETTINGS_BYTES / 2), 'the limit is 65536'],
    ['k', undefined, 'is not set'],
  ])('refuse invalid write %#', (key, value, message) => {
    const subject = replica();
    expect(() => set(subject, key, value)).toThrow(message);
    expect(subject.copy.isEmpty).toBe(true);
  });

  it('refuse a new key at the limit, but allow a change and a deletion', () => {
    const subject = replica(copyOf(MAX_SETTINGS, 'k', () => ({ value: '' })));
    expect(() => set(subject, 'more', '')).toThrow('the limit of 1024 keys');
    set(subject, 'k0', 'changed');
    set(subject, 'k1', undefined);
    expect(set(subject, 'more', '').key).toBe('more');
  });

  it('bound the values, tombstones and writers of a merge in the same way on both sides', () => {
    const a = copyOf(2_500, 'a', (i) => (i < 1_500 ? { value: 'v' } : {}));
    const b = copyOf(2_500, 'b', (i) => (i < 1_500 ? { value: 'v' } : {}));
    const { copy, evicted } = merge(a, b);
    expect([copy.live.length, copy.entries.size - copy.live.length, copy.writers.size]).toEqual([
      MAX_MERGED_SETTINGS,
      MAX_TOMBSTONES,
      MAX_WRITERS,
    ]);
    expect(evicted).toHaveLength(3_000 - MAX_MERGED_SETTINGS);
    expect(merge(b, a).copy.digest).toBe(copy.digest);
    expect(merge(copy, a).copy.digest).toBe(copy.digest);
  });

  it('keep the largest copy within the size of a request', () => {
    const big = Number.MAX_SAFE_INTEGER;
    const common = {
      seq: big,
      clock: big,
      age: big,
      at: MAX_WALL_CLOCK,
      node: 'n'.repeat(128),
      by: 'u'.repeat(64),
    };
    const value = '"'.repeat(MAX_MERGED_BYTES / MAX_MERGED_SETTINGS - 4);
    const { content } = copyOf(MAX_WRITERS, 'w'.repeat(12), (i) =>
      i < MAX_MERGED_SETTINGS
        ? { ...common, key: `${i}`, value }
        : { ...common, key: `${i}`.padEnd(128, 'k') },
    );
    const entries = content.entries.filter(
      ({ key }) => Number.parseInt(key, 10) < MAX_MERGED_SETTINGS + MAX_TOMBSTONES,
    );
    const copy = new Copy({ ...content, entries });
    const bytes = encodeMessage({ digest: copy.digest, age: big, isCurrent: true, copy });
    expect(bytes.length).toBeLessThan(MAX_DIRECT_BODY_BYTES);
    expect(decodeMessage(bytes)?.copy?.entries.size).toBe(MAX_MERGED_SETTINGS + MAX_TOMBSTONES);
  });

  it.each<Partial<Entry>>([
    { key: 'a b' },
    { value: '\0' },
    { at: 1e17 },
    { by: 'a\nb' },
    { seq: 0 },
    { clock: 1e300 },
  ])('reject a message whose entry has %j', (fields) => {
    const copy = copyOf(1, 'k', () => ({ value: 'v', ...fields }));
    expect(
      decodeMessage(encodeMessage({ digest: copy.digest, age: 0, isCurrent: true, copy })),
    ).toBeUndefined();
  });
});
