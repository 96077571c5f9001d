import { expect, it } from 'vitest';
import { member } from '../../../events/samples.ts';
import { handler, placeOf, settled } from './scene.ts';

const MONITOR = handler('monitor', 'join update leave');
const [AT_A, FAILED] = [placeOf('a'), { status: 'failed' } as const];

/** `a` has failed, and `c` is alive at its address, although no event has said so. */
function replaced(...handlers) {
  const scene = settled(...handlers).event('failed', 'a');
  scene.drain();
  scene.view.table.set('c', member('c', AT_A));
  return scene;
}

it.each([
  ['the reap comes first', (scene) => scene.event('reap', 'a', FAILED).event('join', 'c', AT_A)],
  ['the join comes first', (scene) => scene.event('join', 'c', AT_A).event('reap', 'a', FAILED)],
  ['the agent was down', (scene) => scene.crash().event('join', 'c', AT_A)],
  [
    'the cluster has forgotten the member while the agent was down',
    (scene) => {
      scene.crash().view.table.set('c', member('c', AT_A));
      scene.view.evidence.set('a', { isConfirmed: true, isExpected: false });
      return scene.review().event('join', 'c', AT_A);
    },
  ],
  [
    'a crash interrupts the leave',
    (scene) => scene.event('reap', 'a', FAILED).crash().event('join', 'c', AT_A),
  ],
])("sends one leave before the successor's join if %s", (_, story) => {
  const scene = story(replaced(MONITOR));
  expect(scene.ledger.unfinished[0].member.status).toBe('left');
  expect(scene.drain()).toEqual(['monitor leave* a', 'monitor join c']);
  expect(scene.pass(120_000).crash().event('join', 'c', AT_A).drain()).toEqual(['monitor join c']);
});

it("holds the successor's join for the leave if the handler is concurrent", () => {
  const scene = replaced({ ...MONITOR, isConcurrent: true }).event('join', 'c', AT_A);
  expect([scene.running, scene.end(true).running]).toEqual([['monitor leave* a'], ['monitor join c']]);
});

it('repeats the join of a successor that came before the failure was detected', () => {
  const scene = settled(MONITOR).event('join', 'c', AT_A).event('failed', 'a').event('reap', 'a', FAILED);
  expect(scene.drain()).toEqual(['monitor join c', 'monitor leave* a', 'monitor join* c']);
});

it('sends the final leave although a leave from before the return has ended late', () => {
  const scene = settled(MONITOR).event('leave', 'a').event('join', 'a').event('failed', 'a');
  expect(scene.drain()).toEqual(['monitor leave a', 'monitor join a']);
  expect(scene.event('join', 'c', AT_A).drain()).toEqual(['monitor leave* a', 'monitor join c']);
});

it('sends no leave for a member that is reaped after its timeout, or is alive elsewhere', () => {
  expect(settled(MONITOR).event('failed', 'a').event('reap', 'a', FAILED).drain()).toEqual([]);
  const scene = replaced(MONITOR);
  scene.view.table.set('a', member('a', placeOf('z')));
  scene.input(() =>
    scene.ledger.event(0, { type: 'member-reap', members: [member('a', { ...AT_A, ...FAILED })] }),
  );
  expect(scene.event('join', 'c', AT_A).drain()).toEqual(['monitor join c']);
});

it.each([
  [['join leave failed'], []],
  [['join leave reap'], []],
  [['leave'], []],
  [['join', 'leave'], [{ key: 'leave', name: 'a', successor: 'c' }]],
])('sends no leave to %j, and logs %j', (filters, logged) => {
  const scene = replaced(...filters.map((types) => handler(types, types)));
  expect(scene.event('join', 'c', AT_A).event('reap', 'a', FAILED).drain().join()).not.toContain('*');
  expect(scene.replaced).toEqual(logged);
});

it('reports a failed leave until a sync repeats it', () => {
  const scene = replaced(MONITOR).event('reap', 'a', FAILED).end(false);
  expect(scene.problems).toEqual(['monitor failed a']);
  expect([scene.sync('monitor').drain()[0], scene.problems]).toEqual(['monitor leave* a', []]);
});
