import { expect, it } from 'vitest';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor } from '../faults.ts';
import type { Host } from '../host.ts';
import { Stage } from '../stage.ts';
import { isFormed, pass, startAgents } from '../trial.ts';
import { FLOOD_EVENTS, LossWorkload } from './losses.ts';

async function threeHosts(): Promise<{ stage: Stage; events: LossWorkload }> {
  const stage = new Stage(1, { hosts: 3 });
  const events = new LossWorkload(stage);
  await startAgents(stage, [() => events]);
  await pass(stage, 5_000);
  return { stage, events };
}

/** Takes one of three hosts down, sends an event, and returns what that host lists once it is back. */
async function lostAfter(takeDown: (host: Host) => void, meanwhile = async (_stage: Stage) => {}) {
  const { stage, events } = await threeHosts();
  const [sender, , absent] = stage.hosts as [Host, Host, Host];
  takeDown(absent);
  await pass(stage, 10_000);
  events.send(sender);
  await pass(stage, 5_000);
  await meanwhile(stage);
  await pass(stage, 70_000);
  expect([isFormed(stage), stage.violation, events.unsettled()]).toEqual([true, undefined, undefined]);
  return absent.call('handler-lost', { name: 'plain' });
}

const MISSED = { events: [{ payload: 'p1', cause: 'missed' }], unlisted: 0 };

it('a host lists the event that it missed without power', async () => {
  expect(await lostAfter((host) => host.losePower(60_000))).toMatchObject(MISSED);
});

it('a host runs the event that only its agent missed', async () => {
  expect(await lostAfter((host) => host.crash(60_000))).toEqual({ events: [], unlisted: 0 });
});

it('a host lists an event although its peers have rebooted in turn', async () => {
  const rollingReboot = async (stage: Stage): Promise<void> => {
    for (const peer of stage.hosts.slice(0, 2)) {
      peer.stop(1_000);
      await pass(stage, 15_000);
    }
  };
  expect(await lostAfter((host) => host.stop(60_000), rollingReboot)).toMatchObject(MISSED);
});

it('a host names an event that all its peers have forgotten in one outage', async () => {
  const outage = async (stage: Stage): Promise<void> => {
    for (const peer of stage.hosts.slice(0, 2)) peer.stop(10_000);
  };
  expect(await lostAfter((host) => host.stop(60_000), outage)).toMatchObject({ forgotten: ['purge'] });
});

it('a host names an event that later ones have displaced', async () => {
  const flood = async (stage: Stage): Promise<void> => {
    for (let count = 0; count < FLOOD_EVENTS; count += 1) {
      stage.hosts[0].agent.features.host.cluster.userEvent('tick');
      await pass(stage, 20);
    }
  };
  expect(await lostAfter((host) => host.stop(60_000), flood)).toMatchObject({ forgotten: ['purge'] });
});

it('a host that crashes lists the event of a partitioned sender, whose Lamport time it has passed', async () => {
  const { stage, events } = await threeHosts();
  const [isolated, sender, crashing] = stage.hosts as [Host, Host, Host];
  cutFor(stage, 4_000, separate(addressesOf([isolated])));
  for (const host of [isolated, sender, sender]) events.send(host);
  await pass(stage, 3_000);
  crashing.crash(10_000);
  await pass(stage, 70_000);
  expect([stage.violation, events.unsettled()]).toEqual([undefined, undefined]);
  expect(await crashing.call('handler-lost', { name: 'plain' })).toMatchObject(MISSED);
});

it('a host that stops twice lists the event of a sender that was cut off until then', async () => {
  const { stage, events } = await threeHosts();
  const [host] = stage.hosts;
  events.stopTwiceInPartition(host);
  await pass(stage, 120_000);
  expect([stage.violation, events.unsettled()]).toEqual([undefined, undefined]);
  expect(await host.call('handler-lost', { name: 'plain' })).toMatchObject(MISSED);
});

/** Sends a burst, most of which waits for its datagram, and returns how long the sender then takes to stop on SIGTERM. */
async function terminateAfterBurst(stage: Stage, events: LossWorkload): Promise<number> {
  const [sender] = stage.hosts;
  for (let count = 0; count < 20; count += 1) events.send(sender);
  return terminate(stage, sender);
}

async function terminate(stage: Stage, host: Host): Promise<number> {
  const { agent } = host;
  const startedAt = stage.world.now;
  agent?.signals.push('SIGTERM');
  while (host.agent === agent) await pass(stage, 10);
  return stage.world.now - startedAt;
}

it.each([
  { peer: 1, off: undefined },
  { peer: 1, off: 2 },
  { peer: 2, off: 1 },
])('a terminated sender passes its burst on (host without power: $off)', async ({ peer, off }) => {
  const { stage, events } = await threeHosts();
  if (off !== undefined) stage.hosts[off]?.losePower(10_000);
  expect(await terminateAfterBurst(stage, events)).toBeLessThan(400);
  await pass(stage, 70_000);
  expect([stage.violation, events.unsettled()]).toEqual([undefined, undefined]);
  expect(await stage.hosts[peer]?.call('handler-lost', { name: 'plain' })).toEqual({
    events: [],
    unlisted: 0,
  });
});

it('a sender that is cut off stops after a second', async () => {
  const { stage, events } = await threeHosts();
  cutFor(stage, 4_000, separate(addressesOf([stage.hosts[0]])));
  expect(await terminateAfterBurst(stage, events)).toBeLessThan(1_200);
});

it('a sender whose events have spread stops without waiting for a peer', async () => {
  const { stage, events } = await threeHosts();
  const [sender] = stage.hosts;
  events.send(sender);
  await pass(stage, 2_000);
  cutFor(stage, 4_000, separate(addressesOf([sender])));
  expect(await terminate(stage, sender)).toBeLessThan(200);
});
