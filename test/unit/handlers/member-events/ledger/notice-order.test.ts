import { expect, it } from 'vitest';
import { GRACE_MS } from '../../../../../src/handlers/member-events/ledger/grace.ts';
import { MAX_ORDERED_NOTICES } from '../../../../../src/handlers/member-events/ledger/notice-order.ts';
import { member } from '../../../events/samples.ts';
import { handler, LIST, PAIR, Scene, settled, TIMEOUT_MS } from './scene.ts';

it('makes a join wait for the removal of the same member only', () => {
  const scene = settled(...PAIR)
    .event('leave', 'a')
    .event('join', 'a,c');
  expect(scene.running).toEqual(['remove leave a', 'add join c']);
  expect(scene.end(false).drain()).toEqual(['add join c', 'add join a']);
});

it('keeps the order of a flapping member through a restart', () => {
  const scene = new Scene(...PAIR).event('join', 'a').event('failed', 'a').event('join', 'a').restart();
  expect(scene.running).toEqual(['add join a']);
  expect(scene.drain()).toEqual(['add join a', 'remove failed a', 'add join a']);
});

it('does not delay a handler that takes both events', () => {
  const scene = settled(PAIR[1], LIST).event('failed', 'a').event('join', 'a');
  expect(scene.running).toEqual(['remove failed a', 'list failed a', 'list join a']);
});

it('waits for one timeout, and repeats a join that has overtaken a removal', () => {
  const scene = settled(...PAIR)
    .event('leave', 'a')
    .event('join', 'a');
  expect(scene.pass(TIMEOUT_MS - 1).running).toEqual(['remove leave a']);
  expect(scene.pass(1).end(true, 1).drain()).toEqual(['remove leave a', 'add join* a']);
});

it('repeats a removal that has overtaken a join, also after a crash', () => {
  const overtaken = () =>
    new Scene(...PAIR).event('join', 'a').event('failed', 'a').pass(TIMEOUT_MS).end(true, 1);
  expect(overtaken().drain()).toEqual(['add join a', 'remove failed* a']);
  expect(overtaken().crash().pass(GRACE_MS).drain()).toEqual(['remove failed* a']);
});

it('stops waiting for a handler that is removed', () => {
  const scene = settled(...PAIR)
    .event('leave', 'a')
    .event('join', 'a');
  expect(scene.reload(PAIR[0]).running).toContain('add join a');
});

it("keeps one member's events in order in a concurrent handler", () => {
  const scene = settled({ ...LIST, isConcurrent: true })
    .event('leave', 'a')
    .event('join', 'a,c');
  expect(scene.running).toEqual(['list leave a', 'list join c']);
});

it('repeats the latest event if an earlier event is acknowledged after it', () => {
  const scene = settled(LIST).event('leave', 'a').event('join', 'a').end(true, 1);
  expect(scene.drain()).toEqual(['list leave a', 'list join* a']);
});

it('holds nothing back if too many events of one member are unfinished', () => {
  const scene = new Scene(...PAIR);
  for (let count = 0; count <= MAX_ORDERED_NOTICES; count += 1)
    scene.event(count % 2 ? 'failed' : 'join', 'a');
  expect(scene.running).toHaveLength(MAX_ORDERED_NOTICES + 1);
});

it('repeats nothing if the member has rejoined by the time that the overtaken join finishes', () => {
  const scene = new Scene(LIST).event('join', 'a').event('leave', 'a').event('join', 'a');
  expect(scene.end(true, 1).end(true, 1).drain()).toEqual(['list join a']);
});

it.each([
  ['as a leave', 'leave failed', false, ['remove leave* a']],
  ['as a failure if the member is flapping', 'leave failed', true, ['remove failed* a']],
  ['never as a leave if the member is flapping', 'leave', true, []],
])('repeats a leave that has overtaken a join %s', (_, types, isBack, runs) => {
  const scene = new Scene(PAIR[0], handler('remove', types)).event('join', 'a').event('leave', 'a');
  scene.pass(TIMEOUT_MS).end(true, 1);
  if (isBack) scene.view.table.set('a', member('a'));
  expect(scene.end(true).drain()).toEqual(runs);
});

it('repeats nothing to an overtaking handler that has been removed', () => {
  const scene = settled(...PAIR)
    .event('leave', 'a')
    .event('join', 'a')
    .pass(TIMEOUT_MS)
    .end(true, 1);
  expect(scene.reload(PAIR[1]).drain()).toEqual(['remove leave a']);
});

it('releases a removal if a reload removes the handlers that were ahead of it', () => {
  const scene = new Scene(...PAIR, handler('greet', 'join')).event('join', 'a').event('leave', 'a');
  expect(scene.reload(PAIR[1]).running).toContain('remove leave a');
});

it('ends the wait of each handler after its own timeout', () => {
  const scene = new Scene(...PAIR, handler('alert', 'leave', { timeoutMs: 1 }));
  expect(scene.event('join', 'a').event('leave', 'a').pass(1).running).toEqual([
    'add join a',
    'alert leave a',
  ]);
});

it('makes a removal wait for a separate update script, which may write the member again', () => {
  const scene = settled(LIST, handler('edit', 'update')).event('update', 'a').event('leave', 'a');
  expect(scene.running).toEqual(['edit update a']);
  expect(scene.pass(TIMEOUT_MS).running).toContain('list leave a');
});

it('does not repeat a finished removal after a crash that interrupted another handler', () => {
  const scene = settled(LIST, PAIR[1]).event('failed', 'a,b').end(true);
  expect(scene.crash().pass(GRACE_MS).drain()).toEqual(['remove failed* a,b']);
});

it('repeats an event if the other half of the pair is replaced during its run', () => {
  const [add, remove] = PAIR;
  const adding = new Scene(...PAIR)
    .event('join', 'a')
    .event('leave', 'a')
    .reload({ ...add, key: 'new' }, remove);
  expect(adding.end(true, 1).drain()).toEqual(['add join a', 'remove leave* a']);
  const removing = settled(...PAIR)
    .event('leave', 'a')
    .event('join', 'a')
    .reload(add, { ...remove, key: 'new' });
  expect(removing.end(true, 1).drain()).toEqual(['remove leave a', 'add join* a']);
});
