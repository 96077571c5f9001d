import { expect, it } from 'vitest';
import { MAX_FAILURE_AGE_MS } from '../../../../src/handlers/core/ledger.ts';
import { handler, LIST, settled } from './scene.ts';

it('sends the failed members to a handler that starts to take failures', () => {
  const scene = settled(handler('list', 'join leave')).event('failed', 'a');
  expect(scene.reload(LIST).reload(LIST).drain()).toEqual(['list failed* a']);
});

it('repairs a failed removal after its report has expired', () => {
  const scene = settled(LIST).event('leave', 'a').end(false).pass(MAX_FAILURE_AGE_MS).restart().pass(1);
  expect(scene).toMatchObject({ problems: [], expired: ['list a'] });
  expect(scene.sync('list').drain()).toEqual(['list leave* a', 'list join* b']);
});

it("makes a removal wait for the adding handler's update, even if both handlers take updates", () => {
  const scene = settled(handler('add', 'join update'), handler('remove', 'leave failed update'));
  expect(scene.event('update', 'a').end(true, 1).event('leave', 'a').running).toEqual(['add update a']);
  expect(scene.end(true).running).toEqual(['remove leave a']);
});
