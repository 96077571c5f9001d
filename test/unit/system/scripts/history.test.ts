import { lchownSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { open as openFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { eventOfRecord } from '../../../../src/handlers/input/event-json.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { MAX_RUNS_PER_HANDLER, RunHistory } from '../../../../src/system/scripts/history.ts';
import { runFile } from '../../../../src/system/scripts/history-file.ts';
import { plainOutcome } from '../../../../src/system/scripts/outcome.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { needs } from '../../../support/machine.ts';
import { realStores } from '../../../support/real-stores.ts';
import { until } from '../../../support/until.ts';
import { member, user } from '../../events/samples.ts';
import { namedHandler, namedRunner } from '../../handlers/harness.ts';

let folder = '';
let warnings: string[] = [];
beforeEach(() => {
  folder = folderOfTest();
  warnings = [];
  // A run waits only this long for its record to be written, which is too short for a slow disk.
  holdTimers(250);
});
afterEach(async () => {
  await Promise.all(opened.map((history) => history.close()));
  opened = [];
});

const path = (): string => join(folder, 'runs.jsonl');
let opened: RunHistory[] = [];
function open(): RunHistory {
  const history = new RunHistory({
    clock: SYSTEM_CLOCK,
    store: runFile(path(), realStores(), (text) => warnings.push(text)),
  });
  opened.push(history);
  return history;
}
const start = (ltime: number, handler = 'h') =>
  ({ handler, cause: 'event', attempt: 1, about: user('u', ltime) }) as const;

/** Records a successful run, and waits until its start has been saved. */
async function run(history: RunHistory, ltime: number, handler = 'h'): Promise<void> {
  const { id, saved } = history.begin(start(ltime, handler));
  history.end(handler, id, plainOutcome(true, 'exit status 0'));
  await saved;
}

describe('the run history', () => {
  test("is not written through another user's symlink", needs('root'), async () => {
    writeFileSync(join(folder, 'secret'), 'of root');
    symlinkSync(join(folder, 'secret'), path());
    lchownSync(path(), 65_534, 65_534);
    await run(open(), 1);
    expect(readFileSync(join(folder, 'secret'), 'utf8')).toBe('of root');
    expect(warnings[0]).toContain('another user could have created');
  });

  test('survives a restart, including the events', async () => {
    const first = open();
    await run(first, 1);
    const { id } = first.begin(start(2));
    first.end('h', id, {
      ok: false,
      exit: 'exit status 3',
      output: Buffer.from('out'),
      errors: Buffer.from('err'),
    });
    await first.close();
    const [last, before] = open().of('h');
    expect(last).toMatchObject({
      id: 2,
      state: 'failed',
      exit: 'exit status 3',
      stdout: 'out',
      stderr: 'err',
    });
    expect(last === undefined ? undefined : eventOfRecord(last)).toMatchObject({ type: 'user', ltime: 2 });
    expect(before).toMatchObject({ id: 1, state: 'ok', event: 'user-event: u' });
    expect(statSync(path()).mode & 0o777).toBe(0o600);
  });

  test("marks runs that the agent's exit interrupted, once", async () => {
    const first = open();
    await first.begin(start(1)).saved;
    await first.close();
    const second = open();
    expect(second.interrupted).toMatchObject([{ id: 1, state: 'interrupted' }]);
    await second.close();
    const third = open();
    expect(third.interrupted).toEqual([]);
    expect(third.last('h')).toMatchObject({ state: 'interrupted', exit: 'the agent exited during the run' });
  });

  test('saves the end of a run and the start of the next run in one write', async () => {
    const file = await openFile(join(folder, 'any'), 'w');
    const write = vi.spyOn(Object.getPrototypeOf(file), 'appendFile');
    await file.close();
    const history = open();
    const runs = 10;
    let { id, saved } = history.begin(start(0));
    for (let n = 1; n < runs; n += 1) {
      await saved;
      history.end('h', id, plainOutcome(true, 'exit status 0'));
      // In the agent, the caller that awaits a run resumes a few microtasks later.
      for (let i = 0; i < 8; i += 1) await Promise.resolve();
      ({ id, saved } = history.begin(start(n)));
    }
    await saved;
    expect(write).toHaveBeenCalledTimes(runs);
    write.mockRestore();
    await history.close();
    expect(
      open()
        .of('h')
        .map(({ state }) => state),
    ).toEqual(['interrupted', ...Array(runs - 1).fill('ok')]);
  });

  test('never reuses a run number', async () => {
    const first = open();
    await run(first, 1);
    await first.close();
    expect(open().begin(start(2)).id).toBe(2);
  });

  test('tolerates invalid lines and a truncated last line', async () => {
    const first = open();
    await run(first, 1);
    await first.close();
    const good = readFileSync(path(), 'utf8');
    writeFileSync(path(), `${good}not json\n{"id":"x"}\n\0\0\0\n{"id":7,"handler":"h","cau`);
    const second = open();
    expect(second.of('h')).toHaveLength(1);
    expect(warnings).toEqual([expect.stringContaining('has 4 invalid lines')]);
    await run(second, 2);
    await second.close();
    warnings = [];
    expect(
      open()
        .of('h')
        .map(({ id }) => id),
    ).toEqual([2, 1]);
    expect(warnings).toEqual([]);
  });

  test('limits the number of runs per handler and the size of the file', async () => {
    const history = open();
    for (let n = 1; n <= MAX_RUNS_PER_HANDLER + 20; n += 1) await run(history, n);
    await run(history, 1, 'other');
    expect(history.of('h')).toHaveLength(MAX_RUNS_PER_HANDLER);
    const big = {
      ok: true,
      exit: 'exit status 0',
      output: Buffer.alloc(4_096, 'x'),
      errors: Buffer.alloc(0),
    };
    for (let n = 1; n <= 1_500; n += 1) {
      const { id, saved } = history.begin(start(n));
      history.end('h', id, big);
      await saved;
    }
    await history.close();
    expect(statSync(path()).size).toBeLessThan(2_000_000);
    expect(open().of('h')).toHaveLength(MAX_RUNS_PER_HANDLER);
    expect(open().last('other')).toBeDefined();
  });

  test('omits the content of an oversized event, so that the event cannot be rerun', () => {
    const history = new RunHistory({ clock: SYSTEM_CLOCK });
    const members = Array.from({ length: 500 }, (_, n) => member(`node-${n}`));
    history.begin({ handler: 'h', cause: 'event', attempt: 1, about: { type: 'member-join', members } });
    const last = history.last('h');
    expect(last?.content).toBeUndefined();
    expect(last === undefined ? 'none' : eventOfRecord(last)).toBeUndefined();
  });
});

describe('an interrupted run', () => {
  test.each([
    [true, ['1']],
    [false, []],
  ])('is repeated once only if rerunInterrupted is set (%s)', async (rerunInterrupted, expected) => {
    const dead = open();
    await dead.begin({
      handler: 'h',
      cause: 'event',
      attempt: 1,
      about: user('u', 1, { payload: Buffer.from('1') }),
    }).saved;
    await dead.close();
    const spec = namedHandler('h', { run: 'cat >> DIR/out', rerunInterrupted });
    const { runner, context, file } = namedRunner([spec], { history: open() });
    await until(
      'the repetition',
      () => runner.handlers[0]?.status.queued === 0 && runner.handlers[0].status.running === 0,
    );
    await runner.stop();
    expect(
      file('out')
        .split('\n')
        .filter((line) => line !== ''),
    ).toEqual(expected);
    expect(context.lines[0]).toContain(
      "Handler 'h' was interrupted on user-event: u when the agent ended (run 1)",
    );
    const causes = runner.history.of('h').map(({ cause }) => cause);
    expect(causes).toEqual(rerunInterrupted ? ['interrupted', 'event'] : ['event']);
  });

  test('is not repeated indefinitely if the repetition was also interrupted', async () => {
    const dead = open();
    await dead.begin({ handler: 'h', cause: 'interrupted', attempt: 1, about: user('u', 1) }).saved;
    await dead.close();
    const { runner } = namedRunner([namedHandler('h', { run: 'true', rerunInterrupted: true })], {
      history: open(),
    });
    await runner.stop();
    expect(runner.history.of('h')).toHaveLength(1);
  });
});
