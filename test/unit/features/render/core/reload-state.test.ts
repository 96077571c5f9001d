import { expect, it } from 'vitest';
import { next, nextStep } from '../../../../../src/features/render/core/reload-state.ts';

const master = (workers, pid = 1) => ({ unit: 'haproxy', pid, started: '7', workers, reloadPid: 0 });
const OLD = [master([10])];
const NEW = [master([10, 11])];

/** A pending file whose record, if any, has the masters `OLD`. */
const state = (reload, more = {}) => ({
  unloaded: reload && { reload, masters: OLD },
  isPending: true,
  isRestored: false,
  owes: undefined,
  ...more,
});
const record = (reload, masters) => ({ unloaded: { reload, masters } });
const NO_RECORD = { unloaded: undefined };
const NO_BACKUP = { isPending: false };
const rolledBack = (type, wasUnloaded) => ({
  type: 'rolled-back',
  wasUnloaded,
  again: { type, masters: NEW },
});

it.each([
  [undefined, { type: 'writing', runsFile: true }, {}],
  ['waived', { type: 'writing', runsFile: true }, record('due', OLD)],
  ['sent', { type: 'writing', runsFile: false }, record('due', OLD)],
  ['sent', { type: 'writing', runsFile: true }, { ...record('due', OLD), ...NO_BACKUP }],
  [undefined, { type: 'busy', masters: NEW }, { ...record('due', [master([])]), owes: 'reload' }],
  ['sent', { type: 'busy', masters: NEW }, { ...record('due', OLD), owes: 'reload' }],
  [
    'sent',
    { type: 'busy', masters: [master([20], 2)] },
    { ...record('due', [master([], 2)]), owes: 'reload' },
  ],
  ['due', { type: 'sent', masters: NEW }, { ...record('sent', NEW), owes: 'verify' }],
  ['due', { type: 'sent', masters: [] }, { ...NO_RECORD, owes: 'verify' }],
  ['due', { type: 'waived', masters: NEW }, { ...record('waived', NEW), owes: 'verify' }],
  ['sent', { type: 'observed', masters: [] }, { ...NO_RECORD, owes: 'verify' }],
  ['sent', { type: 'observed', masters: NEW }, { ...record('sent', NEW), owes: 'verify' }],
  ['waived', { type: 'observed', masters: NEW }, { ...record('waived', NEW), owes: 'verify' }],
  ['waived', { type: 'verified' }, { ...NO_BACKUP, owes: undefined }],
  ['sent', { type: 'failed' }, record('waived', OLD)],
  [undefined, { type: 'failed' }, {}],
  [undefined, rolledBack('sent', false), { ...record('sent', NEW), ...NO_BACKUP, owes: undefined }],
  [undefined, rolledBack('waived', false), { ...NO_BACKUP, owes: undefined }],
  ['waived', rolledBack('sent', true), { ...record('sent', OLD), owes: undefined }],
  ['waived', rolledBack('sent', false), { ...NO_BACKUP, owes: undefined }],
])('with the record %s, the event %j changes %j', (reload, event, changes) => {
  for (const owes of ['reload', 'verify'])
    expect(next(state(reload, { owes }), event)).toEqual(state(reload, { owes, ...changes }));
});

it.each([
  [undefined, NO_BACKUP, undefined],
  [undefined, {}, 'reload'],
  [undefined, { ...NO_BACKUP, isRestored: true }, 'reload'],
  [undefined, { ...NO_BACKUP, owes: 'verify' }, 'verify'],
  ['due', NO_BACKUP, 'reload'],
  ['waived', NO_BACKUP, undefined],
  ['sent', {}, 'verify'],
  ['sent', { owes: 'reload' }, 'reload'],
])('a file with the right content, the record %s and %j needs: %s', (reload, more, step) => {
  expect(nextStep(state(reload, more))).toBe(step);
});
