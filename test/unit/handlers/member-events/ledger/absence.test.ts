import { describe, expect, it } from 'vitest';
import { REAL_REAP_WAIT_MS } from '../../../../../src/handlers/member-events/ledger/absence.ts';
import { GRACE_MS } from '../../../../../src/handlers/member-events/ledger/grace.ts';
import { MAX_FAILURE_AGE_MS, UNSYNCED_MS } from '../../../../../src/handlers/member-events/ledger/marks.ts';
import { member } from '../../../events/samples.ts';
import { handler, LIST, PAIR, placeOf, Scene, settled, TIMEOUT_MS } from './scene.ts';

const ALL = handler('all', 'join leave failed update reap');
const ALERT = handler('alert', 'failed');

/** Continues after a start at which `b` has returned, and `a` has not. */
function withoutA(scene: Scene): Scene {
  scene.event('join', 'b').drain();
  return scene;
}

function done(scene: Scene): Scene {
  scene.drain();
  return scene;
}

describe('a new name at the address of an unseen member', () => {
  const replaced = (...handlers) => withoutA(settled(...handlers).crash());

  it.each([
    ['failed', {}],
    ['leave', { hasLeft: true }],
  ])('follows its member-%s and its reap', (type, evidence) => {
    const scene = replaced(ALL);
    scene.view.evidence.set('a', evidence);
    expect(scene.event('join', 'c', placeOf('a')).drain()).toEqual([
      `all ${type}* a`,
      'all reap* a',
      'all join c',
    ]);
  });

  it('ends that departure, even for real events and after a reboot, but not a later return', () => {
    const scene = replaced(ALL, LIST);
    scene.view.departed.add('a');
    done(scene.event('join', 'c', placeOf('a')))
      .pass(UNSYNCED_MS)
      .crash()
      .view.departed.add('a');
    expect(withoutA(scene).event('join', 'c', placeOf('a')).drain()).toEqual(['all join c', 'list join c']);
    expect(scene.pass(GRACE_MS).event('leave', 'a').event('reap', 'a').drain()).toEqual([]);
    expect(scene.event('join', 'a', { port: 1 }).event('leave', 'a', { port: 1 }).drain()).toHaveLength(4);
  });

  it('leaves a later force-leave only to the handlers that have got nothing', () => {
    const scene = done(replaced(LIST, handler('retire', 'leave')).event('join', 'c', placeOf('a')));
    scene.view.evidence.set('a', { hasLeft: true });
    expect(scene.review().drain()).toEqual(['retire leave* a']);
  });

  it.each([
    ['a pair', PAIR],
    ['a concurrent handler', [{ ...LIST, isConcurrent: true }]],
  ])('waits for the removal in %s, for at most one timeout', (_, handlers) => {
    const waiting = () =>
      replaced(...handlers)
        .event('join', 'c', placeOf('a'))
        .restart();
    expect(waiting().running).toEqual([expect.stringContaining('failed* a')]);
    expect(waiting().end(true).running).toEqual([expect.stringContaining('join c')]);
    expect(waiting().pass(TIMEOUT_MS).running).toHaveLength(2);
  });

  it('waits for a removal that was sent before the new name appeared', () => {
    const scene = replaced(...PAIR)
      .pass(GRACE_MS)
      .event('join', 'c', placeOf('a'));
    expect(scene.running).toEqual(['remove failed* a']);
    expect(scene.end(true).running).toEqual(['add join c']);
  });

  it('waits for the removal even if another new name has the same address', () => {
    const scene = replaced(...PAIR).event('join', 'c,d', placeOf('a'));
    expect(scene.running).toEqual(['remove failed* a']);
    expect(scene.end(true).running).toEqual(['add join c,d']);
  });

  it('ends no member that is alive at another address', () => {
    const scene = replaced(LIST);
    scene.view.table.set('a', member('a', { port: 1 }));
    expect(scene.event('join', 'c', placeOf('a')).drain()).toEqual(['list join c']);
  });
});

describe('a failed member', () => {
  it.each([
    ['was caught up', () => done(withoutA(settled(ALL).crash()).pass(GRACE_MS))],
    ['preceded the start', () => withoutA(done(settled(ALL).event('failed', 'a')).crash()).pass(GRACE_MS)],
  ])('gets its later leave and reap once if the failure %s', (_, failed) => {
    const scene = failed();
    scene.view.evidence.set('a', { hasLeft: true, isExpected: false, hasTombstone: true });
    expect(scene.review().drain()).toEqual(['all leave* a']);
    scene.view.evidence.set('a', { isExpected: false });
    expect(scene.restart().review().drain()).toEqual(['all reap* a']);
    expect(scene.event('reap', 'a').pass(UNSYNCED_MS).drain()).toEqual([]);
    expect(scene.ledger.records()).toHaveLength(1);
  });

  it.each([
    ['expires', (scene: Scene) => scene.review(), ['all reap a']],
    ['is replaced', (scene: Scene) => scene.event('join', 'c', placeOf('a')), ['all reap* a', 'all join c']],
  ])('gets one reap and no leave if it %s while its real reap is being coalesced', (_, input, events) => {
    const scene = done(settled(ALL).event('failed', 'a')).crash();
    scene.view.departed.add('a');
    withoutA(scene).pass(GRACE_MS).view.departed.delete('a');
    scene.view.evidence.set('a', { hasLeft: true, isExpected: false });
    expect(input(scene).event('reap', 'a', { status: 'failed' }).drain()).toEqual(events);
  });

  it('gets its reap if it leaves the member table without an event', () => {
    const scene = done(settled(ALL).event('failed', 'a')).crash();
    scene.view.departed.add('a');
    withoutA(scene).pass(GRACE_MS).view.departed.delete('a');
    scene.view.evidence.set('a', { isExpected: false });
    expect(scene.review().pass(REAL_REAP_WAIT_MS).drain()).toEqual(['all reap* a']);
  });

  it('gets no second reap if a start restores it after its replacement', () => {
    const scene = done(withoutA(settled(ALL).crash()).event('join', 'c', placeOf('a')));
    scene
      .input(() => scene.ledger.stop())
      .reboot()
      .view.departed.add('a');
    scene.reload(ALL).view.departed.delete('a');
    expect(scene.event('join', 'c', placeOf('a')).event('reap', 'a').drain()).toEqual(['all join c']);
  });

  it('gets no leave from a restart after its real reap', () => {
    const scene = done(settled(handler('hosts', 'join leave reap')).event('failed', 'a').event('reap', 'a'));
    scene.view.evidence.set('a', { hasLeft: true, isExpected: false });
    expect(scene.restart().review().drain()).toEqual([]);
  });

  it('is not reported by a host without a cluster until the host has joined one', () => {
    const scene = settled(ALERT, LIST).crash();
    scene.view.hasCluster = false;
    expect([scene.pass(2 * GRACE_MS).drain(), scene.problems]).toEqual([[], ['list unconfirmed a,b']]);
    scene.view.hasCluster = true;
    expect(scene.problems).toEqual(['list unconfirmed a,b']);
    expect(withoutA(scene).review().drain()).toEqual(['alert failed* a', 'list failed* a']);
  });

  it('is not reported again because an unrelated join finishes late', () => {
    const scene = new Scene(handler('list', 'join failed'), handler('alert', 'leave failed reap'));
    expect(scene.event('join', 'a').event('failed', 'a').end(true, 2).drain()).toEqual([
      'list join a',
      'list failed a',
    ]);
  });
});

describe('a removal in the last minute', () => {
  const removed = (...handlers) => done(settled(...handlers).event('failed', 'a'));
  const repeats = (scene: Scene) => withoutA(scene).pass(GRACE_MS).drain();

  it('is repeated after a power cut, but only for a list', () => {
    expect(
      repeats(
        removed(LIST, ALERT)
          .pass(UNSYNCED_MS - 1)
          .reboot(),
      ),
    ).toEqual(['list failed* a']);
    expect(
      repeats(
        removed(...PAIR)
          .restart()
          .crash()
          .reboot(),
      ),
    ).toEqual(['remove failed* a']);
  });

  it('is repeated after a power cut that follows a clean stop and a start in the same boot', () => {
    const stopped = (scene = removed(LIST)) => scene.input(() => scene.ledger.stop());
    expect(repeats(stopped().crash().reboot())).toEqual(['list failed* a']);
    expect(repeats(stopped().reboot().reboot())).toEqual([]);
  });

  it('is not repeated after a crash, a clean stop or a later power cut', () => {
    const stopped = removed(LIST);
    expect(repeats(stopped.input(() => stopped.ledger.stop()).reboot())).toEqual([]);
    expect(repeats(removed(LIST).crash())).toEqual([]);
    expect(repeats(removed(LIST).pass(UNSYNCED_MS).reboot())).toEqual([]);
  });
});

it('keeps reporting a failing removal after days and reboots', () => {
  const scene = settled(LIST)
    .event('failed', 'a')
    .end(false)
    .pass(2 * MAX_FAILURE_AGE_MS);
  expect(withoutA(scene.reboot()).problems).toEqual(['list unconfirmed a']);
  expect(scene.pass(GRACE_MS).end(false).problems).toEqual(['list failed a']);
  expect(scene.pass(MAX_FAILURE_AGE_MS).problems).toEqual(['list failed a']);
  expect(scene.sync('list').end(false).problems).toEqual(['list failed a']);
});
