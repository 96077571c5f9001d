import { afterEach, expect, it } from 'vitest';
import { ipBytes } from '../../src/base/address.ts';
import { joinCodec, queryCodec, userEventCodec } from '../../src/serf/messages.ts';
import { type Daemon, stopAll } from '../support/agents.ts';
import { until } from '../support/until.ts';
import { ANTI_ENTROPY_MS, describeMixed, scratchFolder, startNode, succeed, waitForAll } from './mixed.ts';
import { RawPeer } from './raw-peer.ts';

const peers: RawPeer[] = [];
afterEach(async () => {
  for (const peer of peers.splice(0)) peer.close();
  await stopAll();
});

/** Far above what anybody reaches by counting. */
const FAR = 2 ** 52;

describeMixed('a Serf agent whose Lamport time one packet pushed out of range', (real) => {
  const handlers = ['-event-handler=query:sound=echo heard', '-event-handler=user=echo'];

  /** Who answers a query. */
  async function answering(node: Daemon): Promise<(string | undefined)[]> {
    const said = await succeed(node, 'query', '-no-ack', '-timeout=2s', 'sound');
    return [...said.matchAll(/Response from '(.*)': heard/g)].map(([, name]) => name).sort();
  }

  /** Each node sends an event, and asks all others; everybody hears and answers everything. */
  async function expectAllHeard(nodes: readonly Daemon[], round: string): Promise<void> {
    for (const node of nodes) {
      const name = `${round}-of-${node.name}`;
      await succeed(node, 'event', '-coalesce=false', name);
      for (const other of nodes) {
        await until(`${other.name} to hear ${name}`, () => other.logs().includes(`user-event: ${name}`));
      }
      // One packet may go astray, and a query is gossiped only once: who is locked out answers none of many.
      const names = nodes.map(({ name }) => name).sort();
      await expect.poll(() => answering(node), { timeout: 30_000, message: round }).toEqual(names);
    }
  }

  it('exchanges messages with reeve agents, including those that join or restart later', async () => {
    const start = (kind: 'reeve' | 'serf', name: string, last: number, ...args: string[]): Promise<Daemon> =>
      startNode(real, kind, { name, ip: real.ip(96, last), args: [...handlers, ...args] });
    const state = `-snapshot=${scratchFolder()}/far-times`;
    const ours = await start('reeve', 'ours', 1, state);
    const theirs = await start('serf', 'theirs', 2, `-join=${ours.ip}`);
    await waitForAll([ours, theirs], ['ours', 'theirs'], 'alive');
    const peer = await RawPeer.open({ name: 'stranger', ip: real.ip(96, 9) });
    peers.push(peer);
    peer.say(theirs.ip, joinCodec.encode({ ltime: FAR, node: 'theirs' }));
    peer.say(
      theirs.ip,
      userEventCodec.encode({ ltime: FAR, name: 'far-event', payload: null, coalesce: false }),
    );
    const query = {
      ltime: FAR,
      id: 7,
      addr: ipBytes(peer.ip) ?? new Uint8Array(0),
      port: 7946,
      sourceNode: peer.name,
      filters: [],
      flags: 0,
      relayFactor: 0,
      timeoutNs: 1e9,
      name: 'far-query',
      payload: null,
    };
    peer.say(theirs.ip, queryCodec.encode(query));
    await until('the far query', () => theirs.logs().includes('far-query'));
    // Serf drops an event as too old if reeve sends it before adopting the new time.
    await until('the clock jump', () => ours.logs().includes('event clock jumps from'), ANTI_ENTROPY_MS);
    await expectAllHeard([ours, theirs], 'first');
    const later = await start('reeve', 'later', 3, `-join=${ours.ip}`);
    const real2 = await start('serf', 'real2', 4, `-join=${ours.ip}`);
    const all = [ours, theirs, later, real2];
    await waitForAll(all, ['ours', 'theirs', 'later', 'real2'], 'alive');
    await expectAllHeard(all, 'second');
    await ours.stop();
    const again = await start('reeve', 'ours', 1, state, `-join=${theirs.ip}`);
    const now = [again, theirs, later, real2];
    await waitForAll(now, ['ours', 'theirs', 'later', 'real2'], 'alive');
    await expectAllHeard(now, 'third');
  }, 180_000);
});
