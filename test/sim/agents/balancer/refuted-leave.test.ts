import { expect, it } from 'vitest';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor } from '../faults.ts';
import type { Host } from '../host.ts';
import { Stage } from '../stage.ts';
import { pass, startAgents } from '../trial.ts';

const TARGET = '/etc/list';

/** Starts four agents, each with a state handler and a renderer that never resync. */
async function cluster() {
  const stage = new Stage(1, { hosts: 4 });
  const handled = new Map<Host, number>();
  stage.scripts.set('list', ({ agent, input }) => {
    handled.set(agent.host, JSON.parse(Buffer.from(input).toString()).members.length);
    return { tookMs: 50 };
  });
  for (const host of stage.hosts) {
    host.keepsSnapshot = true;
    host.config['handlers'] = { handled: { kind: 'state', command: ['list'], resync: '0s' } };
    host.config['renderers'] = { rendered: { template: '/etc/list.liquid', target: TARGET, resync: '0s' } };
  }
  await startAgents(stage, []);
  await pass(stage, 10_000);
  const sizes = () =>
    stage.hosts.flatMap((host) => [handled.get(host), host.files.get(TARGET)?.match(/^n/gm)?.length]);
  return { stage, sizes };
}

it.each([false, true])(
  'lists a live member that has missed the broadcast of its force-leave (prune: %s)',
  async (prune) => {
    const { stage, sizes } = await cluster();
    const [operator, member] = stage.hosts;
    cutFor(stage, 1_500, separate(addressesOf([member])));
    void operator.agent?.features.host.cluster.forceLeave(member.name, { prune });
    // The reload applies a view in which the member is leaving.
    operator.reload();
    await pass(stage, 1_000);
    expect(sizes()).toContain(3);
    await pass(stage, 8_000);
    expect(new Set(sizes())).toEqual(new Set([4]));
  },
);
