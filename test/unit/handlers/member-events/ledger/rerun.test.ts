import { expect, it } from 'vitest';
import { GRACE_MS } from '../../../../../src/handlers/member-events/ledger/grace.ts';
import { member } from '../../../events/samples.ts';
import { DB, handler, LIST, ONLY_WEB, PAIR, type Scene, settled, WEB } from './scene.ts';

/** Returns the runs that follow a rerun of an event about the member `a`. */
function rerun(scene: Scene, key: string, type: 'join' | 'leave' | 'update', tags = WEB): string[] {
  scene.drain();
  const event = { type: `member-${type}`, members: [member('a', tags)] } as const;
  return scene
    .input(() => scene.ledger.settle(scene.now, scene.ledger.track(scene.now, key, event), true, 'rerun'))
    .drain();
}

it('sends nothing after a rerun of an event that is still true', () => {
  expect(rerun(settled(LIST), 'list', 'join')).toEqual([]);
  expect(rerun(settled(LIST).event('leave', 'a'), 'list', 'leave')).toEqual([]);
});

it('removes a departed member again, but only from the list of the handler or its pair', () => {
  const scene = settled(LIST, ...PAIR).event('failed', 'a');
  expect(rerun(scene, 'list', 'join')).toEqual(['list failed* a']);
  scene.event('leave', 'a').drain();
  scene.pass(60_000).view.evidence.set('a', { hasLeft: true });
  expect(rerun(scene, 'add', 'join')).toEqual(['remove leave* a']);
  expect(scene.pass(60_000).ledger.records()).toMatchObject([{ member: { name: 'b' } }]);
});

it('adds a live member again after a rerun of its removal', () => {
  expect(rerun(settled(LIST, ...PAIR), 'remove', 'leave')).toEqual(['add join* a']);
});

it('sends the current address after a rerun with an earlier one', () => {
  expect(rerun(settled(LIST).event('update', 'a', { port: 1 }), 'list', 'join')).toEqual(['list join* a']);
});

it('repeats the exit from the selection after a rerun of a join, but not of a removal', () => {
  const scene = settled(handler('web', 'join update leave', ONLY_WEB)).event('update', 'a', DB);
  expect([rerun(scene, 'web', 'join'), rerun(scene, 'web', 'leave')]).toEqual([
    ['web update* a', 'web leave* a'],
    [],
  ]);
});

it('sends no leave for a member whose return is still damped', () => {
  const scene = settled(LIST).event('leave', 'a');
  scene.view.table.set('a', member('a'));
  scene.view.evidence.set('a', { hasLeft: true });
  expect(rerun(scene, 'list', 'join')).toEqual(['list failed* a']);
});

it('keeps the grace period of a member from before the start', () => {
  const scene = settled(LIST).crash();
  expect([rerun(scene, 'list', 'join'), scene.pass(GRACE_MS).drain()]).toEqual([[], ['list failed* a,b']]);
});

it('removes a member from before the start again once the grace period has ended', () => {
  expect(rerun(settled(LIST).crash().pass(GRACE_MS), 'list', 'join')).toEqual(['list failed* a']);
});

it('removes a departed member after a rerun of a separate update script', () => {
  const others = [handler('all', 'join update failed'), handler('update', 'update')];
  const scene = settled(...PAIR, ...others).event('failed', 'a');
  expect(rerun(scene, 'update', 'update')).toEqual(['remove failed* a']);
  expect(rerun(scene, 'all', 'update')).toEqual(['all failed* a']);
});

it('sends a separate update script the current address', () => {
  const scene = settled(...PAIR, handler('update', 'update')).event('update', 'a', { port: 1 });
  expect(rerun(scene, 'update', 'update')).toEqual(['update update* a']);
});

it('adds a selected member again after a rerun of its earlier exit from the selection', () => {
  const scene = settled(handler('web', 'join update leave', ONLY_WEB));
  expect(rerun(scene, 'web', 'update', DB)).toEqual(['web join* a']);
});
