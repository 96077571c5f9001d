import { describe, expect, it } from 'vitest';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor, FAULTS } from '../faults.ts';
import { Stage } from '../stage.ts';
import { pass, startAgents } from '../trial.ts';

/** Four hosts that have run the event `handled`. */
async function cluster() {
  const stage = new Stage(1, { hosts: 4 });
  const ran = new Map(stage.hosts.map((host) => [host, []]));
  const onLog = ({ host }, _level, text) => ran.get(host).push(...(text.match(/(?<=user-event: )\w+/) ?? []));
  for (const host of stage.hosts) host.keepsSnapshot = true;
  await startAgents(stage, [() => ({ onLog })]);
  const send = async (name, thenMs) => {
    stage.hosts[0].agent.features.host.cluster.userEvent(name, null);
    await pass(stage, thenMs);
  };
  await send('handled', 15_000);
  return { stage, ran, send, group: stage.hosts.slice(2) };
}

describe('two hosts that start before their uplink', () => {
  it.each([
    ['lost state directory', {}, ['late', 'next']],
    ['graceful stop', {}, ['late', 'next']],
    ['power loss', { anchors: [] }, ['missed', 'late', 'next']],
    ['graceful stop', { anchors: [], rejoin_after_leave: true }, ['missed', 'late', 'next']],
    ['graceful stop', { replay_on_join: true, retry_join: ['10.0.0.1'] }, ['missed', 'late', 'next']],
  ])('after a %s with %j run %j', async (fault, config, expected) => {
    const { stage, ran, send, group } = await cluster();
    cutFor(stage, 70_000, separate(addressesOf(group)));
    for (const host of group) {
      Object.assign(host.config, config);
      FAULTS[fault](host, 20_000);
    }
    await send('missed', 60_000);
    await send('late', 120_000);
    await send('next', 5_000);
    for (const host of group) expect(ran.get(host)).toEqual(['handled', ...expected]);
  });

  it('run the old events if one of them joins with replay', async () => {
    const { stage, ran, group } = await cluster();
    cutFor(stage, 30_000, separate(addressesOf(group)));
    for (const host of group) FAULTS['lost state directory'](host, 10_000);
    await pass(stage, 30_000);
    void group[0].agent.running.join(['10.0.0.1'], true);
    await pass(stage, 60_000);
    expect(group.map((host) => ran.get(host))).toEqual([['handled', 'handled'], ['handled']]);
  });
});

it.each([
  ['no join address', [], ['missed']],
  ['a dead join address', ['10.0.0.99'], ['missed']],
  ['a live join address', ['10.0.0.1'], ['handled', 'missed']],
])('a stopped host with replay_on_join and %s (%j) runs %j', async (_title, addresses, expected) => {
  const { stage, ran, send, group } = await cluster();
  Object.assign(group[0].config, { replay_on_join: true, retry_join: addresses });
  group[0].stop(30_000);
  await pass(stage, 15_000);
  await send('missed', 60_000);
  expect(ran.get(group[0])).toEqual(['handled', ...expected]);
});
