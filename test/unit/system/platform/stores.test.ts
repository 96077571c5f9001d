import { describe, expect, it } from 'vitest';
import * as s from '../../../../src/api/schema.ts';
import { bytesOfText, textOfBytes } from '../../../../src/base/bytes.ts';
import { virtualHost } from '../../../support/platform.ts';

const REPORT = { what: 'color', subject: 'the color', consequence: 'it would be lost in a crash' };
const CANNOT_SAVE = "cannot save the color in '/state/color.json'";

type Host = ReturnType<typeof virtualHost>;

const colorOf = (json: unknown) => s.parse(s.object({ color: s.text }), json)?.color;

/** Starts a process that stores one color. */
function start(host: Host, options?: Parameters<Host['spawn']>[0]) {
  const { stores, process } = host.spawn(options);
  let color: string | undefined;
  const store = stores.open({
    ...REPORT,
    file: 'color.json',
    restartKey: 'color',
    parse: colorOf,
    current: () => (color === undefined ? undefined : { color }),
    ifUnreadable: 'The agent starts without a color.',
  });
  color = store.initial;
  return {
    stores,
    store,
    process,
    set(value: string | undefined) {
      color = value;
      return store.save();
    },
    health: () => stores.problems().map(({ text }) => text),
    restart() {
      stores.close();
      return start(host, { ...options, inherited: stores.restartState() });
    },
  };
}

const onDisk = (host: Host) => colorOf(host.disk.durableJson('color.json'));
const plant = (host: Host, text: string) => host.disk.replace(new Map([['color.json', bytesOfText(text)]]));

describe('a store', () => {
  it('resolves a save only when the value is durable, and skips values that were replaced while waiting', async () => {
    const host = virtualHost();
    const agent = start(host);
    const written: unknown[] = [];
    host.disk.onChange = (_name, bytes) => written.push(bytes && JSON.parse(textOfBytes(bytes)).color);
    host.disk.syncMs = 3_000;
    void agent.set('red');
    await host.pass(10);
    const green = agent.set('green');
    void agent.set('blue');
    expect(await host.finish(green)).toBeUndefined();
    expect([written, onDisk(host)]).toEqual([['red', 'blue'], 'blue']);
  });

  it.each([
    ['a change', 'blue', 'isFull', 'no space left on device'],
    ['a removal', undefined, 'isReadOnly', 'read-only file system'],
  ] as const)(
    'retries %s until it succeeds, and reports the failure meanwhile',
    async (_what, value, fault, reason) => {
      const host = virtualHost();
      const agent = start(host);
      await host.finish(agent.set('red'));
      host.disk[fault] = true;
      expect(await host.finish(agent.set(value))).toBe(reason);
      await host.pass(60_000);
      expect(await host.finish(agent.store.whyUnsaved())).toBe(reason);
      expect(agent.health()).toEqual([`${CANNOT_SAVE}: ${reason}; it would be lost in a crash`]);
      expect(host.warnings).toHaveLength(1);
      host.disk[fault] = false;
      await host.pass(5_000);
      expect([onDisk(host), agent.health()]).toEqual([value, []]);
    },
  );

  it('answers a command within a second if the disk has stalled, and reports the stall later', async () => {
    const host = virtualHost();
    const agent = start(host);
    host.disk.syncMs = 60_000;
    void agent.set('red');
    expect(await host.finish(agent.store.whyUnsaved())).toMatch(/the disk is slow/);
    expect(host.machine.world.now).toBeLessThan(1_100);
    expect(agent.health()).toEqual([]);
    await host.pass(5_000);
    expect(agent.health()).toEqual([expect.stringContaining(`${CANNOT_SAVE}: the disk is slow`)]);
  });

  it.each(['blue', undefined])(
    'passes the unsaved value %s through restarts, and then saves it',
    async (value) => {
      const host = virtualHost();
      let agent = start(host);
      await host.finish(agent.set('red'));
      host.disk.isReadOnly = true;
      await host.finish(agent.set(value));
      for (const _ of [1, 2]) {
        agent = agent.restart();
        expect(agent.store.initial).toBe(value);
        await host.pass(100);
      }
      host.disk.isReadOnly = false;
      await host.pass(5_000);
      expect(onDisk(host)).toBe(value);
    },
  );

  it('passes the value through a restart without a state directory', async () => {
    const host = virtualHost();
    const agent = start(host, { hasDirectory: false });
    expect(await agent.set('red')).toBeUndefined();
    expect(await agent.store.whyUnsaved()).toBe("there is no 'state_dir'");
    expect(agent.restart().restart().store.initial).toBe('red');
  });

  it("does not let a stalled write of the old process replace the new process's value", async () => {
    const host = virtualHost();
    const old = start(host);
    host.disk.syncMs = 10_000;
    void old.set('red');
    await host.pass(10);
    host.disk.syncMs = 1;
    void old.restart().set('blue');
    await host.pass(30_000);
    expect(onDisk(host)).toBe('blue');
  });

  it('warns about a damaged file, and replaces it', async () => {
    const host = virtualHost();
    plant(host, '{"col');
    const agent = start(host);
    expect(host.warnings).toEqual([
      "Cannot read the color from '/state/color.json': the file is damaged. The agent starts without a color.",
    ]);
    await host.finish(agent.set('red'));
    expect(onDisk(host)).toBe('red');
  });

  it('neither uses nor changes the file of a newer release, and saves once that file is gone', async () => {
    const host = virtualHost();
    plant(host, '{"version": 2, "color": "red"}');
    const agent = start(host);
    expect(agent.store.initial).toBeUndefined();
    expect(await host.finish(agent.set('blue'))).toBe('a newer release wrote the file');
    expect([onDisk(host), agent.health()]).toEqual(['red', [expect.stringContaining('format version 2')]]);
    host.disk.replace(new Map());
    await host.pass(5_000);
    expect([onDisk(host), agent.health()]).toEqual(['blue', []]);
  });

  it('waits for a slow disk when it is flushed, but not beyond the limit or for a failed write', async () => {
    const host = virtualHost();
    const agent = start(host);
    host.disk.syncMs = 1_000;
    void agent.set('red');
    await host.finish(agent.stores.flush(500));
    expect(onDisk(host)).toBeUndefined();
    await host.finish(agent.stores.flush(50_000));
    expect(onDisk(host)).toBe('red');
    host.disk.isFull = true;
    void agent.set('blue');
    await host.finish(agent.stores.flush(50_000));
    expect(host.machine.world.now).toBeLessThan(3_000);
    expect(agent.stores.close()).toEqual(['/state/color.json']);
  });
});

describe('named files', () => {
  it('shows unsaved writes to readers and to the next process, which saves them', async () => {
    const host = virtualHost();
    const old = host.spawn().stores;
    await host.finish(old.files.write('runs/a', bytesOfText('one'), REPORT));
    host.disk.isReadOnly = true;
    void old.files.write('runs/a', undefined, REPORT);
    void old.files.write('runs/b', Uint8Array.of(0, 255), REPORT);
    await host.pass(100);
    expect(old.problems()).toHaveLength(1);
    old.close();
    const next = host.spawn({ inherited: old.restartState() }).stores;
    for (const { files } of [old, next])
      expect([files.list('runs'), files.read('runs/a'), [...files.read('runs/b')!]]).toEqual([
        ['b'],
        undefined,
        [0, 255],
      ]);
    host.disk.isReadOnly = false;
    await host.pass(5_000);
    expect([[...host.disk.files.keys()], next.files.restartState()]).toEqual([['runs/b'], []]);
  });

  it('shows a write that waits behind an earlier write of the same file', async () => {
    const host = virtualHost();
    const { files } = host.spawn().stores;
    const first = files.write('a', bytesOfText('one'), REPORT);
    await Promise.resolve();
    void files.write('a', bytesOfText('two'), REPORT);
    await host.finish(first);
    expect(textOfBytes(files.read('a')!)).toBe('two');
  });
});
