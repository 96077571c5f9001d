import { expect, it } from 'vitest';
import { World } from '../../../src/sim/world/world.ts';
import { addSerf } from '../../support/machines/serf-node.ts';

function closedNodeAndNeighbour() {
  const world = new World(7);
  const rule = { isClosed: true };
  const closed = addSerf(world, 'closed', 1, { isClosed: () => rule.isClosed });
  return { world, rule, closed, neighbour: addSerf(world, 'neighbour', 2) };
}

it('neither joins nor is joined while it is closed, and names the fix to both sides', () => {
  const { world, rule, closed, neighbour } = closedNodeAndNeighbour();
  const outbound = closed.join(neighbour);
  const inbound = neighbour.join(closed);
  world.run(5_000);
  const failure = { contacted: 0, failures: [{ text: expect.stringContaining('touch /etc/reeve/plain') }] };
  expect([closed.outcomes.get(outbound), neighbour.outcomes.get(inbound)]).toMatchObject([failure, failure]);
  expect([closed.view(), neighbour.view()]).toEqual([['closed:alive'], ['neighbour:alive']]);

  rule.isClosed = false;
  neighbour.join(closed);
  world.run(5_000);
  expect(closed.view()).toHaveLength(2);
});

it('ignores the datagrams of a former peer, and sends none', () => {
  const { world, rule, closed, neighbour } = closedNodeAndNeighbour();
  rule.isClosed = false;
  neighbour.join(closed);
  world.run(5_000);
  rule.isClosed = true;
  neighbour.ask({ name: 'inbound' });
  closed.ask({ name: 'outbound' });
  world.run(2_000);
  const namesOn = ({ queries }) => queries().map(({ name }) => name);
  expect([namesOn(closed), namesOn(neighbour)]).toEqual([['outbound'], ['inbound']]);
});

it('answers its own query while it is closed', () => {
  const { world, closed } = closedNodeAndNeighbour();
  const query = closed.ask({ name: 'uptime', requestAck: true });
  world.run(100);
  expect(closed.answers.get(query)).toMatchObject([{ type: 'ack', from: 'closed' }]);
  expect(closed.serf.stats().get('closed')).toBe('true');
});
