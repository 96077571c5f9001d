import { describe, expect, it } from 'vitest';
import { REAL_REAP_WAIT_MS } from '../../../../../src/handlers/member-events/ledger/absence.ts';
import { GRACE_MS } from '../../../../../src/handlers/member-events/ledger/grace.ts';
import { MAX_FAILURE_AGE_MS, UNSYNCED_MS } from '../../../../../src/handlers/member-events/ledger/marks.ts';
import { rekey } from '../../../../../src/handlers/member-events/ledger/succession.ts';
import { member } from '../../../events/samples.ts';
import {
  ALERT,
  DB,
  handler,
  LIST,
  ONLY_WEB,
  PAIR,
  placeOf,
  Scene,
  settled,
  TIMEOUT_MS,
  WEB,
} from './scene.ts';

/** Stories in which two things happen to one member, such as a failed run and a reboot. */

const ALL = handler('all', 'join leave failed update reap');
const serial = (one) => ({ ...one, isSerial: true });

function done(scene: Scene): Scene {
  scene.drain();
  return scene;
}

describe('runs that finish out of order', () => {
  it.each([0, 1])('leave the newer failure to a sync (run %i fails first)', (first) => {
    const scene = settled(LIST).event('failed', 'a').event('leave', 'a').end(false, first).end(false);
    expect(scene.sync('list').drain()).toEqual(['list leave* a', 'list join* b']);
  });

  it('repeat the update that ends a selection if an earlier one finishes later', () => {
    const scene = settled(handler('web', 'join update leave', ONLY_WEB))
      .event('update', 'a', DB)
      .end(true)
      .end(true);
    const event = { type: 'member-update', members: [member('a', WEB)] } as const;
    scene.input(() => scene.ledger.settle(0, scene.ledger.track(0, 'web', event), true, 'rerun'));
    expect(scene.drain()).toEqual(['web update* a', 'web leave* a']);
  });

  it("correct an outdated join without repeating the update script's event", () => {
    const scene = new Scene(handler('add', 'join'), handler('move', 'update leave'));
    scene.event('join', 'a').event('update', 'a', { port: 1 }).pass(TIMEOUT_MS).end(true, 1).end(true);
    expect(scene.drain()).toEqual(['add join* a']);
  });
});

describe('a failed join', () => {
  const failed = () => new Scene(LIST).event('join', 'a').end(false);

  it.each([
    ['member-join', {}, []],
    ['member-join', { port: 1 }, ['list failed a']],
    ['member-leave', {}, ['list failed a']],
  ] as const)('after a test run of %s with %j leaves the problems %j', (type, fields, problems) => {
    const scene = failed();
    const event = { type, members: [member('a', { ...placeOf('a'), ...fields })] };
    scene.input(() => scene.ledger.settle(0, scene.ledger.track(0, 'list', event), true, 'test'));
    expect(scene.problems).toEqual(problems);
  });

  it.each([
    [true, 0, []],
    [true, MAX_FAILURE_AGE_MS, []],
    [undefined, 0, ['list join* a']],
  ])('is sent to a new process (skipsFailed: %s) after %i ms as %j', (skipsFailed, ms, events) => {
    const scene = failed().pass(ms);
    expect(scene.input(() => scene.ledger.lostMemory('list', skipsFailed)).drain()).toEqual(events);
  });
});

describe('after a start', () => {
  it.each([
    [false, []],
    [true, ['retire unconfirmed a']],
  ])('a leave script is reported only for a member that has left (%s)', (hasLeft, problems) => {
    const scene = settled(handler('retire', 'leave'))
      .pass(2 * MAX_FAILURE_AGE_MS)
      .crash();
    scene.view.evidence.set('a', { hasLeft });
    expect(scene.problems).toEqual(problems);
  });

  it('a member that had failed before its leave gets its reap, and another gets none', () => {
    const scene = done(settled(ALL).event('failed', 'a').event('leave', 'a,b')).crash();
    for (const name of 'ab') scene.view.evidence.set(name, { hasLeft: true, isExpected: false });
    expect(scene.pass(GRACE_MS).drain()).toEqual(['all reap* a']);
  });

  it('a power cut repeats the removal of a list, but no alert', () => {
    const scene = done(settled(LIST, handler('alert', 'failed reap')).event('failed', 'a,b')).reboot();
    for (const name of 'ab') scene.view.evidence.set(name, { isExpected: false });
    expect(scene.pass(GRACE_MS).drain()).toEqual(['list failed* a,b', 'alert reap* a,b']);
  });

  it('a host without a cluster still reports a known leave, and repeats an unfinished failure', () => {
    const scene = settled(LIST).event('failed', 'a').crash();
    scene.view.hasCluster = false;
    scene.view.evidence.set('b', { hasLeft: true });
    expect(scene.pass(GRACE_MS).drain()).toEqual(['list failed* a', 'list leave* b']);
  });

  it('nothing is inferred while a real leave or reap can still come', () => {
    const scene = done(settled(ALL).event('failed', 'a,b')).crash();
    scene.view.departed.add('a');
    scene.pass(GRACE_MS).view.evidence.set('a', { hasLeft: true, isExpected: false });
    scene
      .review()
      .pass(2 * REAL_REAP_WAIT_MS)
      .view.departed.delete('a');
    expect(
      scene
        .review()
        .pass(REAL_REAP_WAIT_MS - 1)
        .review()
        .drain(),
    ).toEqual([]);
  });

  it('an unchanged handler inherits nothing from a removed one', () => {
    const scene = settled(LIST, { ...LIST, key: 'old' })
      .event('leave', 'a,b')
      .end(true)
      .end(false);
    expect(scene.crash([LIST]).pass(GRACE_MS).drain()).toEqual([]);
  });

  it.each([
    [
      'moves to its address',
      (scene) => done(scene.event('join', 'b')).event('update', 'b', placeOf('a')),
      true,
    ],
    ['joins at another address', (scene) => scene.event('join', 'b'), false],
  ])('an unseen member is ended only by a member that takes its address: one %s', (_, story, isEnded) => {
    expect(story(settled(ALL).crash()).drain().includes('all reap* a')).toBe(isEnded);
  });

  it.each([
    [UNSYNCED_MS - 1, ['retire leave* a']],
    [UNSYNCED_MS, []],
  ])("a replaced member's leave that is known after %i ms and a restart gives %j", (ms, events) => {
    const scene = settled(handler('retire', 'leave'))
      .crash()
      .event('join', 'c', placeOf('a'))
      .restart()
      .pass(ms);
    scene.view.evidence.set('a', { hasLeft: true });
    expect(scene.review().drain()).toEqual(events);
  });

  it("serial entries get a member's failure before its reap, although reaps are batched", () => {
    const handlers = [handler('forget', 'reap'), handler('remove', 'failed')].map(serial);
    const scene = done(settled(...handlers).event('failed', 'a')).crash();
    for (const name of 'ab') scene.view.evidence.set(name, { isExpected: false });
    expect(scene.pass(GRACE_MS).running).toEqual(['forget reap* a', 'remove failed* b', 'forget reap* b']);
  });
});

describe('a member that returns outside the selection of a pair', () => {
  const web = (one) => ({ ...one, ...ONLY_WEB });

  it('is not reported while its removal runs', () => {
    const scene = settled(...PAIR.map(web))
      .event('leave', 'a', WEB)
      .event('join', 'a', DB);
    expect(scene.problems).toEqual([]);
  });

  it('is reported if only one of two removal scripts has succeeded', () => {
    const scene = settled(...[...PAIR, handler('alert', 'leave')].map(web));
    expect(scene.event('leave', 'a', WEB).end(false).end(true).event('join', 'a', DB).problems).toContain(
      'add stranded a',
    );
  });
});

describe('a reload', () => {
  it('that edits an entry keeps its members, and the result of its active run', () => {
    const scene = settled(LIST, ALL).event('leave', 'a');
    rekey(scene.ledger.state, new Map([['list', 'edited']]));
    scene.reload({ ...LIST, key: 'edited' }, ALL).end(false);
    expect([scene.drain(), scene.problems]).toEqual([['all leave a'], ['edited failed a']]);
  });

  it("that replaces a handler repeats no failure, and passes on the member's later leave", () => {
    const scene = done(settled(LIST).event('failed', 'a,b'))
      .reload({ ...LIST, key: 'new' })
      .crash()
      .pass(GRACE_MS);
    scene.view.evidence.set('a', { hasLeft: true });
    expect(scene.review().drain()).toEqual(['new leave* a']);
  });

  it('that makes a pair serial ends its holds', () => {
    const scene = new Scene(...PAIR).event('join', 'a').event('leave', 'a');
    expect([scene.running, scene.reload(...PAIR.map(serial)).running]).toEqual([
      ['add join a'],
      ['add join a', 'remove leave a'],
    ]);
  });
});

describe('a reap', () => {
  it.each([
    ['live', () => settled(ALL)],
    ['unconfirmed', () => settled(ALL).crash()],
  ])('of a failed member that the ledger has as %s follows its failure', (_, scene) => {
    expect(scene().event('reap', 'a', { status: 'failed' }).drain()).toEqual(['all failed* a', 'all reap a']);
  });

  it('that has failed is not repeated by a sync once the member has returned', () => {
    const scene = done(settled(ALL).event('leave', 'a')).event('reap', 'a').end(false);
    scene.view.table.set('a', member('a'));
    expect(scene.sync('all').drain()).toEqual(['all join* b']);
  });

  it('that has failed is repeated by a sync without the successful leave', () => {
    const scene = done(settled(ALL).event('leave', 'a')).event('reap', 'a').end(false);
    expect(scene.sync('all').drain()).toEqual(['all reap* a', 'all join* b']);
  });

  it("is repeated if a separate script's join finishes after it", () => {
    const scene = new Scene(handler('add', 'join'), handler('forget', 'reap'))
      .event('join', 'a')
      .event('reap', 'a');
    expect(scene.pass(TIMEOUT_MS).end(true, 1).drain()).toEqual(['add join a', 'forget reap* a']);
  });
});

it("sends no leave to a removal script that does not select its partner's member", () => {
  const scene = done(new Scene(PAIR[0], { ...PAIR[1], ...ONLY_WEB }).event('join', 'a', DB));
  expect(scene.event('leave', 'a', DB).drain()).toEqual([]);
});

it('names all members whose failures expire together', () => {
  expect(settled(ALERT).event('failed', 'a,b').end(false).pass(MAX_FAILURE_AGE_MS).expired).toEqual([
    'alert a,b',
  ]);
});

it('repeats only the selected members to a handler that has lost its list', () => {
  const scene = settled(handler('web', 'join leave', ONLY_WEB)).event('join', 'c', DB);
  expect(scene.input(() => scene.ledger.lostMemory('web')).drain()).toEqual(['web join* a,b']);
});
