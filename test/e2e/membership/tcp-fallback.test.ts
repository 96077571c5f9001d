import { afterEach, expect, it } from 'vitest';
import { NetTransport } from '../../../src/runtime/network/net-transport.ts';
import type { Transport } from '../../../src/runtime/network/transport.ts';
import { Pump } from '../../../src/runtime/pump.ts';
import { systemClock, systemRandom } from '../../../src/runtime/system.ts';
import { PROFILES } from '../../../src/swim/config.ts';
import type { SwimDelegate } from '../../../src/swim/delegate.ts';
import { Swim } from '../../../src/swim/swim.ts';
import { SILENT_DELEGATE } from '../../support/machines/silent-delegate.ts';
import { swimConfig } from '../../support/machines/swim-node.ts';

/** A real network that can lose every datagram while streams still work, as a firewall does that forgets UDP. */
function lossyTransport(ip: string) {
  const inner = new NetTransport({ ip, port: 7946 });
  const state = { blocked: false, lost: 0 };
  const transport: Transport = {
    start: (ingress, signal) => inner.start(ingress, signal),
    stopped: () => inner.stopped(),
    get localPort() {
      return inner.localPort;
    },
    get counters() {
      return inner.counters;
    },
    sendDatagram(to, bytes) {
      if (state.blocked) state.lost += 1;
      else inner.sendDatagram(to, bytes);
    },
    openStream: (to) => inner.openStream(to),
    writeStream: (id, bytes) => inner.writeStream(id, bytes),
    closeStream: (id) => inner.closeStream(id),
  };
  return { transport, state };
}

const ending: (() => Promise<void>)[] = [];

/** A clock on which a stall of this process lasts at most 100 ms, so that a stall cannot make a probe time out. */
function clockWithoutStalls(signal: AbortSignal): () => number {
  let last = systemClock();
  let now = last;
  const read = (): number => {
    const real = systemClock();
    now += Math.min(real - last, 100);
    last = real;
    return now;
  };
  const timer = setInterval(read, 20);
  signal.addEventListener('abort', () => clearInterval(timer));
  return read;
}

afterEach(async () => {
  for (const end of ending.splice(0)) await end();
});

async function node(name: string, ip: string, disableTcpPings: boolean) {
  const { transport, state } = lossyTransport(ip);
  const stories: string[] = [];
  const delegate: SwimDelegate = {
    ...SILENT_DELEGATE,
    notice: (_now, notice) => {
      if (notice.type !== 'rtt' && notice.type !== 'conflict')
        stories.push(`${notice.member.facts.name} ${notice.type}`);
    },
  };
  const address = { ip, port: 7946 };
  // A TCP ping has the rest of the probe interval, which must be enough on a busy host.
  const probeIntervalMs = disableTcpPings ? 500 : 2_000;
  const options = { ...PROFILES.local, probeIntervalMs, probeTimeoutMs: 100, disableTcpPings };
  const controller = new AbortController();
  const pump = new Pump<Swim>({
    transport,
    clock: clockWithoutStalls(controller.signal),
    onFatal: (error) => {
      throw error;
    },
  });
  const config = swimConfig(name, address, options);
  await pump.start(
    () => new Swim({ config, random: systemRandom(), effects: transport, delegate }),
    controller.signal,
  );
  ending.push(() => {
    controller.abort();
    return transport.stopped();
  });
  const status = (other: string) => pump.machine?.members.get(other)?.status;
  const count = (counter: string): number => pump.machine?.counters.get(counter) ?? 0;
  return { address, network: state, stories, pump, status, count };
}

async function pair(group: number, disableTcpPings: boolean) {
  const one = await node('one', `127.96.${group}.1`, disableTcpPings);
  const two = await node('two', `127.96.${group}.2`, disableTcpPings);
  one.pump.run((now, swim) => swim.join(now, 1, [{ address: two.address, label: 'two' }]));
  await expect
    .poll(() => [one.status('two'), two.status('one')], { timeout: 20_000 })
    .toEqual(['alive', 'alive']);
  for (const { network } of [one, two]) network.blocked = true;
  return [one, two] as const;
}

it('two nodes with UDP blocked between them keep each other alive over TCP', async () => {
  const both = await pair(60, false);
  const before = both.map(({ count }) => count('probe:indirect'));
  await expect
    .poll(() => both.every(({ count }, i) => count('probe:indirect') >= (before[i] ?? 0) + 3), {
      timeout: 40_000,
    })
    .toBe(true);
  const [one, two] = both;
  expect([one.status('two'), two.status('one')]).toEqual(['alive', 'alive']);
  expect([...one.stories, ...two.stories].filter((story) => story.endsWith('failed'))).toEqual([]);
  for (const { count, network } of both) {
    expect(count('probe:failed')).toBe(0);
    expect(network.lost).toBeGreaterThanOrEqual(3);
  }
});

it('without pings over streams they declare each other dead', async () => {
  const [one, two] = await pair(61, true);
  await expect
    .poll(() => [...one.stories, ...two.stories], { timeout: 40_000 })
    .toEqual(expect.arrayContaining(['one failed', 'two failed']));
});
