import { describe, expect, it } from 'vitest';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor } from '../faults.ts';
import type { Host } from '../host.ts';
import { Stage } from '../stage.ts';
import { isFormed, pass } from '../trial.ts';
import { EventWorkload } from './workload.ts';

/** The first of four new hosts sends an event. Two others start 10 s later, and it reaches them after a minute. */
async function boot() {
  const stage = new Stage(1, { hosts: 4 });
  const events = new EventWorkload(stage);
  stage.workloads.push(events);
  const [sender, b, c, last] = stage.hosts as [Host, Host, Host, Host];
  cutFor(stage, 60_000, separate(addressesOf([sender])));
  sender.start();
  await pass(stage, 2_000);
  const name = events.send(sender);
  await pass(stage, 10_000);
  for (const host of [b, c]) host.start();
  await pass(stage, 10_000);
  const deliveries = async (): Promise<boolean[]> => {
    await pass(stage, 120_000);
    last.start();
    await pass(stage, 60_000);
    expect([isFormed(stage), stage.violation, events.unsettled()]).toEqual([true, undefined, undefined]);
    return stage.hosts.map((host) => events.hasDelivered(host, name));
  };
  return { sender, deliveries };
}

describe('an event that a host sends before it has a peer', () => {
  it('runs on the members that have started since, but not on a host that starts after the join', async () => {
    const { deliveries } = await boot();
    expect(await deliveries()).toEqual([true, true, true, false]);
  });

  it('is old after a restart of the sender', async () => {
    const { sender, deliveries } = await boot();
    sender.restart();
    expect(await deliveries()).toEqual([true, false, false, false]);
  });
});

describe('an event whose sender has no peer for more than ten minutes', () => {
  /** Two hosts run when the event is sent. Two others start later, and all four meet the sender after `aloneMs`. */
  async function deliveries(aloneMs: number, meanwhile: (sender: Host) => void): Promise<boolean[]> {
    const stage = new Stage(1, { hosts: 5 });
    const events = new EventWorkload(stage);
    stage.workloads.push(events);
    const [a, b, c, d, sender] = stage.hosts as [Host, Host, Host, Host, Host];
    cutFor(stage, 30_000 + aloneMs, separate(addressesOf([sender])));
    for (const host of [a, b, sender]) host.start();
    await pass(stage, 30_000);
    const name = events.send(sender);
    await pass(stage, 60_000);
    meanwhile(sender);
    for (const host of [c, d]) host.start();
    await pass(stage, aloneMs + 120_000);
    expect([isFormed(stage), stage.violation, events.unsettled()]).toEqual([true, undefined, undefined]);
    return [a, b, c, d].map((host) => events.hasDelivered(host, name));
  }

  it.each<[string, (sender: Host) => void]>([
    ['keeps running', () => {}],
    ['is suspended', (sender) => sender.stall(590_000, { isSuspend: true })],
    ['restarts', (sender) => sender.restart()],
  ])('runs only on the members that were running when it was sent, if the sender %s', async (_title, act) => {
    expect(await deliveries(660_000, act)).toEqual([true, true, false, false]);
  });

  it('still counts as new if only the wall clock shows that time', async () => {
    const step = ({ machine }: Host) => Object.assign(machine, { wallErrorMs: 86_400_000 });
    expect(await deliveries(120_000, step)).toEqual([true, true, true, true]);
  });
});
