import { expect, it } from 'vitest';
import { resumedConfig } from '../../../../src/serf/snapshot/resume.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { addSerf, serfCluster, serfConfig } from '../../../support/machines/serf-node.ts';

it('lists a member once after a planned restart, although an outdated snapshot has it as failed', () => {
  const [before, peer] = serfCluster(new World(1), 2);
  before.run((now) => before.serf.shutdown(now));
  const failure = {
    name: 'n2',
    address: peer.address,
    meta: new Uint8Array(),
    vsn: Uint8Array.of(1, 5, 2, 2, 5, 5),
    ageMs: 0,
    isDormant: false,
  };
  const { tags: _, ...config } = resumedConfig(
    { ...serfConfig('n1', before.address), rememberedFailures: [failure] },
    before.serf.resumeState(0).node,
  );
  expect(addSerf(new World(2), 'n1', 1, config).view()).toEqual(['n1:alive', 'n2:alive']);
});
