import { describe, expect, it } from 'vitest';
import { GRACE_MS } from '../../../../../src/handlers/member-events/ledger/grace.ts';
import { MAX_FAILURE_AGE_MS } from '../../../../../src/handlers/member-events/ledger/marks.ts';
import { member } from '../../../events/samples.ts';
import { ALERT, DB, handler, LIST, ONLY_WEB, PAIR, settled, WEB } from './scene.ts';

it('sends the failed members to a handler that starts to take failures', () => {
  const scene = settled(handler('list', 'join leave')).event('failed', 'a');
  expect(scene.reload(LIST).reload(LIST).drain()).toEqual(['list failed* a']);
});

it('repeats a failed alert after its report has expired', () => {
  const scene = settled(ALERT).event('failed', 'a').end(false).pass(MAX_FAILURE_AGE_MS).restart().pass(1);
  expect(scene).toMatchObject({ problems: [], expired: ['alert a'] });
  expect(scene.sync('alert').drain()).toEqual(['alert failed* a']);
});

it("makes a removal wait for the adding handler's update, even if both handlers take updates", () => {
  const scene = settled(handler('add', 'join update'), handler('remove', 'leave failed update'));
  expect(scene.event('update', 'a').end(true, 1).event('leave', 'a').running).toEqual(['add update a']);
  expect(scene.end(true).running).toEqual(['remove leave a']);
});

it('remembers the members of several earlier starts', () => {
  const scene = settled(LIST).crash().event('join', 'c').end(true);
  expect(scene.crash().pass(GRACE_MS).drain()).toEqual(['list failed* a,b,c']);
});

it('forgets the unseen members of a handler that was removed before the start', () => {
  const scene = settled(LIST).crash([]).pass(GRACE_MS);
  expect([scene.ledger.state.rows, scene.reload(LIST).drain()]).toEqual([[], []]);
});

it('forgets a failed member when it is reaped, without an event for a member-leave handler', () => {
  const scene = settled(handler('retire', 'leave')).event('failed', 'a,b');
  expect([scene.event('reap', 'a,b', { status: 'failed' }).drain(), scene.ledger.records()]).toEqual([
    [],
    [],
  ]);
});

it('sends an added handler the join of a member whose departure is still being coalesced, and then the departure', () => {
  const scene = settled();
  scene.view.table.delete('a');
  expect(scene.reload(LIST).event('leave', 'a').drain()).toEqual(['list join* a,b', 'list leave a']);
});

it("syncs one half of a pair without repeating the other half's join", () => {
  const scene = settled(...PAIR)
    .event('leave', 'a')
    .end(false)
    .event('join', 'a');
  expect(scene.sync('remove').drain()).toEqual(['add join a']);
});

it('does not deliver a manual run a second time', () => {
  const scene = settled(LIST);
  scene.input(() => scene.ledger.track(0, 'list', { type: 'member-join', members: [member('a')] }));
  expect(scene.running).toEqual([]);
});

it('does not report a failed update that finishes after a later update has succeeded', () => {
  const scene = settled(handler('list', 'join update')).event('update', 'a').event('update', 'a');
  expect(scene.end(true, 1).end(false).problems).toEqual([]);
});

it('sends no update for a removed member that returns outside the selection', () => {
  const scene = settled(handler('web', 'join update leave', ONLY_WEB)).event('leave', 'a');
  expect(scene.event('join', 'a', DB).drain()).toEqual(['web leave a']);
});

describe('a handler that replaces another', () => {
  const NEW = { ...LIST, key: 'new' };

  it('gets the removals that were missed during a reboot', () => {
    const scene = settled(LIST).crash([NEW]).event('join', 'a');
    expect(scene.pass(GRACE_MS).drain()).toEqual(['new join a', 'new failed* b']);
  });

  it('gets the failed removals, which are not repeated to the other handlers', () => {
    const other = { ...LIST, key: 'other' };
    const failed = (names: string) => settled(LIST, other).event('leave', names).end(false).end(true);
    expect(failed('a,b').reload(NEW, other).drain()).toEqual(['new leave* a,b']);
    expect(failed('a').crash([NEW, other]).event('join', 'b').pass(GRACE_MS).drain().slice(2)).toEqual([
      'new failed* a',
    ]);
  });

  it("repeats a removal if the old handler's join finishes after it", () => {
    const scene = settled(LIST).event('join', 'c').reload(NEW).end(true, 1).event('leave', 'c').end(true, 1);
    expect(scene.reload(NEW).drain()).toEqual(['list join c', 'new leave* c']);
  });

  it("does not wait for the old handler's events that never run", () => {
    const scene = settled({ ...LIST, isConcurrent: true })
      .event('leave', 'a')
      .event('join', 'a')
      .reload();
    expect(scene.ledger.unfinished).toMatchObject([{ type: 'member-leave' }]);
    expect(scene.restart().ledger.unfinished).toEqual([]);
  });

  it('repeats a late removal for each added handler, but not for an unchanged handler', () => {
    const [kept, second] = [
      { ...LIST, key: 'kept' },
      { ...LIST, key: 'second' },
    ];
    const scene = settled(LIST, kept).event('join', 'c').reload(NEW, second, kept).event('leave', 'c');
    while (scene.running.length > 1) scene.end(true, 1);
    expect(scene.drain()).toEqual(['list join c', 'new leave* c', 'second leave* c']);
  });

  it('gets no removal of a member that has returned or is outside its selection', () => {
    const scene = settled(LIST).event('leave', 'a', WEB).end(false).event('leave', 'b', DB).end(false);
    scene.view.table.set('a', member('a'));
    expect(scene.reload({ ...NEW, ...ONLY_WEB }).drain()).toEqual([]);
  });
});
