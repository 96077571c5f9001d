import { expect, it } from 'vitest';
import { conflictProblems } from '../../../../src/features/health/name-conflict.ts';
import { addHistoryNode, type HistoryNode, historyCluster } from '../../../support/machines/history-nodes.ts';

const NAMES = ['lb', 'web1', 'web2'];

function warnings({ serf, recorder, now }: HistoryNode): string[] {
  return conflictProblems({ cluster: serf, history: recorder, now }).map(({ text }) => text);
}

it('warns on the host whose name a running copy claims, until two minutes after its last vote', () => {
  const { world, at } = historyCluster(NAMES);
  addHistoryNode(world, 'web2', 50).join(at('lb'));
  world.run(100_000);
  expect(NAMES.map((name) => warnings(at(name)))).toEqual([
    [],
    [],
    [expect.stringMatching(/^the name web2 is also claimed by 127\.0\.0\.50:7946, .* 127\.0\.0\.3:7946 /)],
  ]);
  world.run(30_000);
  expect(warnings(at('web2'))).toEqual([]);
});

it.each([0, 10_000, 60_000])('does not warn if a host gets a new address %d ms after a power cut', (ms) => {
  const { world, at } = historyCluster(NAMES);
  world.kill(at('web2').address, { powerLoss: true });
  world.run(ms);
  const moved = addHistoryNode(world, 'web2', 50);
  moved.join(at('lb'));
  world.run(20_000);
  expect([at('lb'), at('web1'), moved].flatMap(warnings)).toEqual([]);
});
