import { chmodSync, existsSync, linkSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { skipWithout } from '../../../support/machine.ts';
import { commands, host, outcomeOf, put, run, scratch, spec, text } from './samples.ts';

/** `onStep` is called before each change to the disk, in the middle of each write, and during each command. */
const hooks = vi.hoisted(() => ({ onStep: (): void => undefined }));

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  const step =
    <A extends unknown[], R>(call: (...args: A) => R) =>
    (...args: A): R => {
      hooks.onStep();
      return call(...args);
    };
  const open: typeof real.open = async (...args) => {
    const file = await real.open(...args);
    const write = file.write.bind(file);
    return Object.assign(file, {
      write: step((bytes: Uint8Array, from: number, length: number, at: number) =>
        write(bytes, from, from === 0 ? Math.ceil(length * 0.8) : length, at),
      ),
      truncate: step(file.truncate.bind(file)),
      sync: step(async () => undefined),
    });
  };
  return {
    ...real,
    open: step(open),
    link: step(real.link),
    rename: step(real.rename),
    unlink: step(real.unlink),
  };
});

// Hundreds of renders run here, so they start no processes.
vi.mock('../../../../src/system/files/lock.ts', () => ({
  hasFlock: () => true,
  lockFile: async () => ({ release: () => undefined }),
}));
vi.mock('../../../../src/features/render/file/command.ts', () => ({
  async runCommand({ step, argv }: { step: string; argv: string[] }) {
    hooks.onStep();
    const ok = argv[0] !== 'false';
    return { step, argv, ok, outcome: ok ? 'ok' : 'exit 1', durationMs: 0, stdout: '', stderr: '' };
  },
}));

const files = scratch();
const block = { begin: '# BEGIN', end: '# END', comment: '#', unique: undefined };
const NEW_LIST = '10.0.0.2 web\n';
const fileWith = (list: string): string => `global\n# BEGIN\n${list}# END\nlisten stats\n  bind :9000\n`;
const GOOD = fileWith('old\n');
const NEW = fileWith(NEW_LIST);

/** The files of a directory. Hard links have the same `first` name. */
type Snapshot = readonly { name: string; content: string; first?: string | undefined }[];

function snapshotOf(directory: string): Snapshot {
  const names = readdirSync(directory).filter((name) => !name.endsWith('.tmp'));
  const inode = (name: string): number => statSync(join(directory, name)).ino;
  return names.map((name) => ({
    name,
    content: text(join(directory, name)),
    first: names.find((other) => inode(other) === inode(name)),
  }));
}

let directories = 0;

/** Creates the files in a new directory, and returns the target's path. */
function restore(snapshot: Snapshot): string {
  const directory = files.path(String(directories++));
  mkdirSync(directory);
  for (const { name, content, first = name } of snapshot) {
    if (first === name) put(join(directory, name), content);
    else linkSync(join(directory, first), join(directory, name));
    // A staged file has this mode without `cp`, and can replace only a target with the same mode.
    chmodSync(join(directory, name), 0o600);
  }
  return join(directory, 'f');
}

const holding = (contents: Record<string, string>): Snapshot =>
  Object.entries(contents).map(([name, content]) => ({ name, content }));

describe.each([
  ['replaced', false],
  ['in-place', true],
])('a crash with a file that is written as %s', (kind, inPlace) => {
  const render = async (target: string, reloads: boolean, more = {}): Promise<string> =>
    outcomeOf(
      await run(
        spec(target, { block, inPlace, commands: commands({ reload: [String(reloads)] }), ...more }),
        [host('web', 2)],
      ),
    );

  /** Returns every state that a crash during a render can leave behind. */
  async function crashes(starts: readonly Snapshot[], reloads: boolean): Promise<Snapshot[]> {
    const states = new Map<string, Snapshot>();
    for (const start of starts) {
      const target = restore(start);
      hooks.onStep = () => {
        const state = snapshotOf(dirname(target));
        states.set(JSON.stringify(state), state);
      };
      await render(target, reloads);
      hooks.onStep = () => undefined;
    }
    expect(states.size).toBeGreaterThan(3);
    return [...states.values()];
  }

  it('at any step of a render is repaired by the next render', async () => {
    if (kind === 'replaced') skipWithout('/proc');
    expect(await render(restore(holding({ f: GOOD })), true)).toBe(kind);
    for (const state of await crashes([holding({ f: GOOD })], true)) {
      const target = restore(state);
      await render(target, true);
      expect(text(target), JSON.stringify(state)).toBe(NEW);
    }
  });

  it('at any step of a rollback, and again at any step of the recovery, loses nothing', async () => {
    if (kind === 'replaced') skipWithout('/proc');
    for (const state of await crashes(await crashes([holding({ f: GOOD })], false), false)) {
      const target = restore(state);
      expect([await render(target, false), text(target)], JSON.stringify(state)).toEqual([
        'ERR_RENDER_ROLLED_BACK',
        GOOD,
      ]);
      expect([await render(target, true), text(target), readdirSync(dirname(target))]).toEqual([
        kind,
        NEW,
        ['f'],
      ]);
    }
  });

  it.each([
    ['an existing', { f: GOOD }, GOOD],
    ['a new', {}, ''],
  ])('keeps a line that is added to %s file before the next rollback', async (_, start, rest) => {
    for (const state of await crashes([holding(start)], false)) {
      const target = restore(state);
      const found = existsSync(target) ? text(target) : '';
      const isTorn = rest !== '' && found !== GOOD && found !== NEW;
      if (isTorn) continue;
      put(target, `${found}added\n`);
      await render(target, false);
      expect(text(target), JSON.stringify(state)).toBe(`${rest}added\n`);
    }
  });

  it('does not keep a new file that never worked', async () => {
    for (const state of await crashes([[]], false)) {
      const target = restore(state);
      await render(target, false);
      expect(existsSync(target), JSON.stringify(state)).toBe(false);
    }
  });

  it.each([
    ['no backup', {}, {}, GOOD],
    ['no backup of a file without a block', {}, { block: undefined }, GOOD],
    ['a truncated backup', { '.f.reeve-old': GOOD.slice(0, 17) }, {}, GOOD],
    ['an empty backup', { '.f.reeve-old': '' }, {}, 'global\nlisten stats\n  bind :9000\n'],
  ])('in release 0.3.0 that left %s keeps the hand-written lines', async (_, backup, more, expected) => {
    const target = restore(holding({ f: GOOD, '.f.reeve-pending': '', ...backup }));
    expect([await render(target, false, more), text(target)]).toEqual(['ERR_RENDER_ROLLED_BACK', expected]);
  });

  it('that left no other version is reported until the reload succeeds', async () => {
    const target = restore(holding({ f: NEW, '.f.reeve-pending': '' }));
    const outcomes = [await render(target, false), await render(target, false), await render(target, true)];
    expect([outcomes, text(target)]).toEqual([['ERR_RENDER', 'ERR_RENDER', 'confirmed'], NEW]);
  });
});

it('rolls back a hard-linked file under all of its names', async () => {
  const target = restore([
    { name: 'f', content: GOOD },
    { name: 'g', content: GOOD, first: 'f' },
  ]);
  await run(spec(target, { block, commands: commands({ reload: ['false'] }) }), [host('web', 2)]);
  expect([text(target), statSync(target).nlink]).toEqual([GOOD, 2]);
});
