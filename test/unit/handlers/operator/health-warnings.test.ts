import { expect, it } from 'vitest';
import { printable } from '../../../../src/cli/style.ts';
import { handlerProblems, namesEvent } from '../../../../src/handlers/operator/health-warnings.ts';
import { user } from '../../events/samples.ts';

const NONE = { failed: [], late: [], unconfirmed: [], stranded: [] };
const failed = (more = {}) => ({
  last: { state: 'failed', cause: 'event', event: 'user-event: a', ...more },
});

function advice(record: object, lost: string[] = [], members = {}): string[] {
  return handlerProblems([
    {
      record: { name: 'h', kind: 'classic', state: 'idle', holds: [], figures: {}, ...record },
      members: { ...NONE, ...members },
      lost: {
        newest: lost.map((name) => ({ event: user(name, 1), cause: 'failed' })),
        overtaken: [],
        gaps: [],
        unlisted: new Map(),
      },
    },
  ]).map(({ next }) => next);
}

it.each([
  ['a lost event', failed(), ['a'], ['log,rerun,dismiss']],
  ['a failed rerun of a lost event', failed({ cause: 'rerun' }), ['a'], ['log,rerun,dismiss']],
  ['a failed rerun of another event', failed({ cause: 'rerun' }), [], ['log,dismiss']],
  ['a dismissed rerun', failed({ cause: 'rerun', dismissed: true }), [], []],
  ['a failure that no longer matters', failed(), [], []],
  ['a pending retry', { ...failed(), state: 'retrying' }, [], ['log,dismiss']],
  ['a failed query', failed({ event: 'query: a' }), [], ['log,dismiss']],
  ['a dismissed query', failed({ event: 'query: a', dismissed: true }), [], []],
  ['a repaired join', failed({ event: 'member-join' }), [], []],
  ['a failed test of a join', failed({ event: 'member-join', cause: 'test' }), [], ['log']],
])('suggests the fitting commands after %s', (_, record, lost, actions) => {
  expect(advice(record, lost).map((next) => next.match(/(?<=reeve handlers )\w+/g).join())).toEqual(actions);
});

it.each([
  [{}, ['a'], "'reeve handlers rerun h'"],
  [{}, ['a'], "'reeve handlers dismiss a'"],
  [{}, ['a', 'b'], "'reeve handlers rerun h -lost=a'"],
  [{ kind: 'persistent' }, ['a'], "'reeve handlers rerun h -lost=a'"],
  [{ name: 'h (2)' }, ['a'], 'rerun "h (2)"'],
  [{}, ['-a'], 'dismiss -- -a'],
  [{}, ['$(a)'], " reeve handlers dismiss '$(a)'"],
  [{}, ['$(a)', 'b'], " reeve handlers rerun h -lost='$(a)'"],
])('gives a command that can be pasted for %j and the lost events %j: %s', (record, lost, command) => {
  expect(advice(record, lost)[0]).toContain(command);
});

it('advises a rerun by ID if a handler without a list has failed, because a later run may have succeeded', () => {
  expect(advice({}, [], { failed: ['web1'] })[0]).toContain('-id=RUN');
});

it.each(Object.keys(NONE))('reports one problem for %s members', (kind) => {
  expect(advice({}, [], { [kind]: ['web1'] })).toEqual([expect.any(String)]);
});

it.each(['a', 'a\r', 'a\nb', '\x1b[0m', 'a\udcff'])('dismisses %j by the name that health prints', (name) => {
  expect([printable(name), name, 'b'].map((word) => namesEvent(word, name))).toEqual([true, true, false]);
});

it('advises a sync for a persistent handler without a list, because a rerun only restarts it', () => {
  expect(advice({ kind: 'persistent' }, [], { failed: ['web1'] })[0]).toContain('handlers sync h');
});

it('names the share that a run waits for, or that has made the last run fail', () => {
  const silence = "the file system of '/mnt/a' does not answer";
  const texts = (record: object, hungShare?: string) =>
    handlerProblems([
      { record: { name: 'h', state: 'idle', holds: [], figures: {}, ...record }, hungShare },
    ]).map(({ text }) => text);
  expect(texts({}, silence)).toEqual([`handler 'h' cannot start, because ${silence}`]);
  expect(texts({})).toEqual([]);
  expect(texts(failed({ hung_share: silence }))).toEqual([
    `the last run of handler 'h' failed (last run: ${silence})`,
  ]);
});
