import { expect, it } from 'vitest';
import { startDiscovery } from '../../../../src/features/discovery/discovery.ts';
import { until } from '../../../support/until.ts';

const MINUTE = 60_000;

/** Runs one agent's discovery in virtual time, in which each contact is instant. Returns when each address was contacted. */
async function discover(retry_join: string[], live: number, minutes: number, join?) {
  const stop = new AbortController();
  const contacts = new Map<string, number[]>();
  const warnings: string[] = [];
  const sleepers: { at: number; wake: () => void }[] = [];
  let now = 0;
  const contact = (addresses: string[]): number => {
    for (const address of addresses) contacts.set(address, [...(contacts.get(address) ?? []), now]);
    return addresses.length;
  };
  const cluster = {
    state: 'alive',
    joinSourceCounts: new Map(),
    peerHealth: () => ({ live }),
    joinFailures: () => [],
    join,
    reach: async (addresses: string[]) => ({ missing: [], contacted: contact(addresses) }),
  };
  const values = { start_join: [], retry_join, retry_interval: 30_000, anchors: [], discover: '' };
  const agent = {
    cluster,
    config: { values },
    random: { float: () => 0.5 },
    mdnsPeers: () => [],
    join: join ?? (async (all) => contact(all)),
  };
  const sleep = (ms: number) => new Promise<void>((wake) => sleepers.push({ at: now + ms, wake }));
  const log = { write: (level, _source, text) => level === 'WARN' && warnings.push(text) };
  startDiscovery(agent, { processHost: { env: process.env, sleep }, log, until: stop.signal });
  while (now < minutes * MINUTE) {
    // Each entry of these tests has a loop, and one more runs while the agent is alone.
    await until('all loops to sleep', () => sleepers.length > retry_join.length, { pollMs: 0 });
    const next = sleepers.sort((a, b) => a.at - b.at).shift();
    now = next.at;
    next.wake();
  }
  stop.abort();
  return { times: (address: string) => contacts.get(address)?.slice(1) ?? [], warnings };
}

it.each([2, 5])('each of %i members runs a join command once in as many minutes', async (live) => {
  const { times } = await discover(['exec:echo 10.0.0.1', '10.0.0.2'], live, 10);
  expect(times('10.0.0.1')).toHaveLength(10 / live);
  expect(times('10.0.0.2').length).toBeGreaterThan(60);
});

it('an agent without a live peer runs a join command at least every retry_interval', async () => {
  const { times } = await discover(['exec:echo 10.0.0.1'], 1, 5);
  expect(times('10.0.0.1').length).toBeGreaterThan(10);
});

it('a join command that prints nothing is logged once, without its arguments', async () => {
  const { warnings } = await discover(['exec:true addrs key=SECRET'], 1, 2);
  expect(warnings).toEqual([expect.stringContaining('exec:true ... returned no address')]);
});

it('a join command that prints nothing does not end the retries of an owed join', async () => {
  const join = (addresses) =>
    addresses.length === 0 ? Promise.resolve(0) : Promise.reject(new Error('down'));
  const { times } = await discover(['exec:true', '10.0.0.2'], 2, 5, join);
  // A contact other than a join would run a Serf cluster's past events.
  expect(times('10.0.0.2')).toEqual([]);
});
