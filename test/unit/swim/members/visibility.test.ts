import { expect, it } from 'vitest';
import { parseCidr } from '../../../../src/agent/config/validate/address.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf } from '../../../support/machines/serf-node.ts';

it.each([
  ['127.0.0.1/32', true],
  ['127.0.0.0/24', false],
])('a node that joins a member that allows only %s knows whether it is unlisted: %s', (cidr, isUnlisted) => {
  const world = new World(1);
  const seed = addSerf(world, 'n1', 1, { swim: { cidrsAllowed: [parseCidr(cidr)] } });
  const node = addSerf(world, 'n2', 2);
  node.join(seed);
  world.run(70_000);
  expect(node.serf.peerHealth().visibility?.isUnlisted).toBe(isUnlisted);
});
