import { mkdirSync, readFileSync, renameSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { RecordFile } from '../../../../src/system/platform/record-file.ts';
import type { RestartState } from '../../../../src/system/platform/stores.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { realStores } from '../../../support/real-stores.ts';
import { stallSync } from '../../../support/stalled-sync.ts';
import { until } from '../../../support/until.ts';

interface Item {
  readonly id: number;
}

function open(path: string, inherited?: RestartState, options = {}) {
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const stores = realStores(warn, inherited);
  const isRecord = (json: unknown): json is Item => typeof json === 'object';
  const file = new RecordFile({ path, what: 'history', isRecord, stores, warn, ...options });
  const items: Item[] = [];
  items.push(...file.load(() => [...items]));
  const add = (id: number, fields = {}) => {
    items.push({ id, ...fields });
    return file.save({ id, ...fields });
  };
  return { file, stores, items, add, warnings };
}

const newPath = (): string => join(folderOfTest(), 'history.jsonl');
const idsIn = (path: string): number[] =>
  [...readFileSync(path, 'utf8').matchAll(/"id":(\d+)/g)].map(([, id]) => Number(id));

describe('a file of records', () => {
  it('has the version in each line and no header, which older releases would reject', async () => {
    const path = newPath();
    writeFileSync(path, '{"id":1}\n');
    const { file, add } = open(path);
    await add(2);
    await file.close();
    expect(readFileSync(path, 'utf8')).toBe('{"id":1}\n{"version":1,"id":2}\n');
  });

  it('drops the records that it was told not to load', async () => {
    const path = newPath();
    writeFileSync(path, '{"id":1}\n');
    const { file, add } = open(path, undefined, { startsEmpty: true });
    await add(2);
    await file.close();
    expect(idsIn(path)).toEqual([2]);
  });

  it('is reported if it becomes newer, and is used again after it has been moved away', async () => {
    const path = newPath();
    const { file, add, stores } = open(path);
    writeFileSync(path, '{"version":3}');
    await add(1);
    expect(stores.problems()).toMatchObject([{ text: expect.stringContaining('has format version 3') }]);
    rmSync(path);
    expect(stores.problems()).toEqual([]);
    await file.close();
    expect(idsIn(path)).toEqual([1]);
  });

  it('with one newer line is neither appended to nor rewritten', async () => {
    const [path, newer] = [newPath(), '{"id":1}\n{"version":2,"key":"x"}\n{"torn'];
    writeFileSync(path, newer);
    const { file, items, add, warnings } = open(path);
    expect(items).toEqual([]);
    for (const id of [1, 2, 3]) await add(id);
    await file.close();
    expect([readFileSync(path, 'utf8'), warnings.length]).toEqual([newer, 1]);
  });

  it('is reported while it cannot be written, and is retried without a new record', async () => {
    const path = newPath();
    const { file, stores, add } = open(path);
    mkdirSync(path);
    await add(1);
    await add(2);
    expect(stores.problems()).toMatchObject([{ text: expect.stringContaining('cannot save the history') }]);
    rmSync(path, { recursive: true });
    await until(() => stores.problems().length === 0);
    expect(idsIn(path)).toEqual([1, 2]);
    await file.close();
  });

  it('passes its records to the next process if the disk is stalled, and then leaves the file alone', async () => {
    const path = newPath();
    writeFileSync(path, '{"torn');
    const old = open(path);
    const stall = await stallSync((file) => file.startsWith(dirname(path)) && stall.count === 0);
    void old.add(1);
    await until(() => stall.count > 0);
    const closed = old.file.close();
    old.stores.close();
    const next = open(path, JSON.parse(JSON.stringify(old.stores.restartState())));
    await next.add(2);
    await next.file.close();
    stall.resume();
    await closed;
    expect(idsIn(path)).toEqual([1, 2]);
  });
});

describe('a file whose records exceed its limit', () => {
  it('keeps the newest records readable, and appends the next one', async () => {
    const path = newPath();
    const { file, stores, add, items } = open(path, undefined, { isEssential: true });
    const text = 'x'.repeat(1 << 20);
    await Promise.all(Array.from({ length: 70 }, (_, id) => add(id, { text })));
    const { ino } = statSync(path);
    await add(70, { text });
    expect(statSync(path).ino).toBe(ino);
    expect(stores.problems()).toMatchObject([{ text: expect.stringContaining('exceeds 48 MiB') }]);
    const next = open(path);
    await next.file.close();
    expect(next.items.map(({ id }) => id)).toEqual(Array.from({ length: 48 }, (_, at) => 23 + at));
    items.length = 0;
    await file.rewrite();
    expect(stores.problems()).toEqual([]);
    await file.close();
  });
});

describe('an essential file of records', () => {
  async function problemsAtStart(path: string) {
    const { file, stores } = open(path, undefined, { isEssential: true });
    await file.close();
    return () => stores.problems().map(({ text }) => text);
  }

  it.each<[string, (path: string) => void]>([
    ['was damaged', (path) => writeFileSync(path, 'garbage\n{"id":1}\n')],
    ['was damaged', (path) => writeFileSync(path, 'garbage')],
    ['could not be read', (path) => truncateSync(path, 65 << 20)],
  ])('that %s is reported through restarts, until its copy is deleted', async (why, damage) => {
    const path = newPath();
    writeFileSync(path, '');
    damage(path);
    const { size } = statSync(path);
    expect((await problemsAtStart(path))()).toEqual([expect.stringContaining(why)]);
    const problems = await problemsAtStart(path);
    expect(problems()).toEqual([expect.stringContaining('at an earlier start')]);
    expect(statSync(`${path}.damaged`).size).toBe(size);
    rmSync(`${path}.damaged`);
    expect([problems(), (await problemsAtStart(path))()]).toEqual([[], []]);
  });

  it.each([
    ['is cut off within a long line', `{"id":1}\n{"version":1,"id":2,"text":"${'x'.repeat(5_000)}`],
    ['contains only zeros', '\0'.repeat(600)],
  ])('is reported if it %s', async (_title, text) => {
    const path = newPath();
    writeFileSync(path, text);
    expect((await problemsAtStart(path))()).toEqual([expect.stringContaining('was damaged')]);
  });

  it.each(['{"ver', '{"version":1,"id', '\0\0\0'])(
    'is not reported if a power loss has left %j',
    async (torn) => {
      const path = newPath();
      writeFileSync(path, `{"id":1}\n${torn}`);
      expect((await problemsAtStart(path))()).toEqual([]);
    },
  );
});

describe.each<[string, (path: string) => void]>([
  ['moved', (path) => renameSync(path, `${path}.1`)],
  [
    'moved and created again',
    (path) => {
      renameSync(path, `${path}.1`);
      writeFileSync(path, '');
    },
  ],
  ['truncated', (path) => truncateSync(path)],
])('a file of records that logrotate has %s', (_how, rotate) => {
  async function rotated() {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const path = newPath();
    const opened = open(path);
    await opened.add(1);
    rotate(path);
    return { path, ...opened };
  }

  it('is complete again after the next record', async () => {
    const { path, file, add } = await rotated();
    await add(2);
    await add(3);
    expect(idsIn(path)).toEqual([1, 2, 3]);
    await file.close();
  });

  it('is complete again after two seconds', async () => {
    const { path, file, stores } = await rotated();
    vi.advanceTimersByTime(2_000);
    await stores.flush(10_000);
    expect(idsIn(path)).toEqual([1]);
    await file.close();
  });

  it('is complete again after it is closed', async () => {
    const { path, file } = await rotated();
    await file.close();
    expect(idsIn(path)).toEqual([1]);
  });
});
