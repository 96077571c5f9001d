import { expect } from 'vitest';
import { Fleet, liveOn, NEVER } from './fleet.ts';

const HOUR_MS = 3_600_000;
const SIZE = 3;
const REMOVALS = {
  leave: (host) => host.leave(),
  'a stop and force-leave': (host) => host.stop(NEVER),
  'a kill and force-leave': (host) => host.crash(NEVER),
};
const BALANCER = '10.0.0.250';
const KEY = Buffer.alloc(32, 7).toString('base64');

/** The bytes in the state directories and the entries in the member lists. The history has its own limit. */
function stateOf(hosts) {
  const files = hosts
    .flatMap(({ machine }) => [...machine.disk.files])
    .filter(([name]) => !/history/.test(name));
  return {
    bytes: files.reduce((sum, [, content]) => sum + content.length, 0),
    entries: hosts.flatMap(({ agent }) => [
      ...agent.running.cluster.members(),
      ...agent.running.cluster.expectedBack(),
    ]).length,
  };
}

/** Each way to join, with each way to remove a host. */
export const TURNOVERS = [
  ...Object.keys(REMOVALS).flatMap((removal) => ['address', 'token'].map((way) => [way, removal])),
  ['a TCP balancer', 'leave'],
  ['a TCP balancer as anchor', 'leave'],
];

/** Replaces every host seven times, and then expects a silent hour and no more state than before. */
export async function expectCleanTurnover(way, removal) {
  const fleet = new Fleet({ tombstone_timeout: '2m', ...(way === 'token' && { encrypt_key: KEY }) });
  const live = [];
  fleet.forward(BALANCER, () => live[0]);
  let number = 10;
  const replaceAll = async (times) => {
    for (let count = 0; count < times * SIZE; count += 1) {
      const via = live[0]?.machine.address.ip;
      const saved =
        via &&
        {
          address: { retry_join: [via], retry_max_attempts: 3 },
          'a TCP balancer': { retry_join: [BALANCER] },
          'a TCP balancer as anchor': { anchors: [BALANCER] },
        }[way];
      const host = await fleet.add(++number, `n${number}`, undefined, saved);
      if (way === 'token' && via) void host.agent.backend.join([via], false, false);
      live.push(host);
      await fleet.pass(5_000);
      if (live.length <= SIZE) continue;
      const old = live.shift();
      REMOVALS[removal](old);
      await fleet.pass(20_000);
      // Another host is sometimes rebooting, and misses the force-leave.
      if (fleet.stage.random.below(3) === 0) live[1].stop(8_000);
      await fleet.pass(5_000);
      if (removal !== 'leave') void host.agent.backend.forceLeave(old.name, false);
      await fleet.pass(10_000);
    }
    for (const [index, host] of live.entries()) {
      await fleet.pass(15_000);
      if (index === 0) host.crash(1_000);
      else host.stop(1_000);
    }
    await fleet.pass(300_000);
    return stateOf(live);
  };
  const early = await replaceAll(3);
  const late = await replaceAll(4);

  fleet.lines.length = 0;
  await fleet.pass(HOUR_MS);
  expect([...new Set(fleet.lines)]).toEqual([]);
  expect(live.map(liveOn)).toEqual(live.map(() => String(live.map(({ name }) => name))));
  expect(live.flatMap(({ agent }) => agent.problems())).toEqual([]);
  expect([early.entries, late.entries]).toEqual([SIZE ** 2, SIZE ** 2]);
  expect(late.bytes / early.bytes).toBeLessThan(1.1);
}
