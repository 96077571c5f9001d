import { afterAll, beforeAll, expect, it } from 'vitest';
import { RpcClient } from '../../src/servers/rpc/client/client.ts';
import { type Daemon, stopAll } from '../support/agents.ts';
import { until } from '../support/until.ts';
import {
  ANTI_ENTROPY_MS,
  type Cluster,
  describeMixed,
  type Node,
  startCluster,
  startNode,
  succeed,
  waitForAll,
} from './mixed.ts';

afterAll(stopAll);

const BURST = 20;
const burst = Array.from({ length: BURST }, (_, i) => String(i));

/** Leaves a busy machine time to run every handler. Serf's queries always last this long. */
const QUERY_TIMEOUT = '-timeout=4s';

/** Sends user events over one connection, as fast as the agent takes them. */
async function sendEvents(to: Daemon, name: string, payloads: readonly string[], coalesce: boolean) {
  const client = await RpcClient.connect({ address: { host: to.ip, port: 7373 } });
  try {
    for (const payload of payloads) await client.event(name, Buffer.from(payload), coalesce);
  } finally {
    await client.close();
  }
}

/** Resolves when the latest query through a Serf agent has been sent. */
let lastDispatch: Promise<unknown> = Promise.resolve();

/**
 * Runs a query and returns its output. Queries through Serf overlap, but start one after another: Serf can give two
 * simultaneous queries the same Lamport time, and then drops all responses to one of them.
 */
async function query(node: Daemon, ...args: readonly string[]): Promise<string> {
  if (node.kind === 'reeve') {
    // reeve's own command fails with a handler, and refuses a filter that matches only a part of a tag.
    const { code, stdout } = await node.cli(['query', ...args], { via: 'serf' });
    expect(code).toBe(0);
    return stdout;
  }
  const requests = (): number => node.logs().split('Requesting query send').length;
  const turn = lastDispatch.then(requests);
  const dispatched = turn.then((before) => until(`${node.name} to send a query`, () => requests() > before));
  lastDispatch = dispatched.catch(() => undefined);
  await turn;
  return succeed(node, 'query', ...args);
}

/** The lines of a query, without order. */
function bag(text: string): string[] {
  return text.trimEnd().split('\n').sort();
}

describeMixed('a cluster of real agents and ours', (real) => {
  let cluster: Cluster;
  let all: Node[];

  beforeAll(async () => {
    cluster = await startCluster(real, 1, (name) => [
      '-tag',
      `kind=${name[0]}`,
      '-tag',
      `role=${name}`,
      `-event-handler=query:load=echo load of ${name}`,
      `-event-handler=query:echo=cat`,
      '-event-handler=query:silent=true',
      '-event-handler=query:broken=echo lost; exit 3',
    ]);
    all = [...cluster.all];
  });

  it('is listed alike by all, with addresses, tags and versions', async () => {
    const lists = await Promise.all(all.map((node) => node.members()));
    const sorted = lists.map((list) => [...list].sort(([a], [b]) => (a < b ? -1 : 1)));
    for (const list of sorted) expect(list).toEqual(sorted[0]);
    expect(lists[0]?.get('r1')).toEqual({
      name: 'r1',
      addr: `${cluster.r1.ip}:7946`,
      port: 7946,
      tags: { kind: 'r', role: 'r1' },
      status: 'alive',
      protocol: { min: 2, max: 5, version: 5 },
    });
  });

  it('joins again in both directions by command', async () => {
    const { s1, s2, r1, r2 } = cluster;
    const done = 'Successfully joined cluster by contacting 2 nodes.\n';
    expect(await succeed(s2, 'join', r1.ip, r2.ip)).toBe(done);
    expect(await succeed(r2, 'join', s1.ip, `${s2.ip}:7946`)).toBe(done);
  });

  it('sees changed tags of both kinds', async () => {
    for (const node of [cluster.s1, cluster.r1]) {
      await succeed(node, 'tags', '-set', 'build=7', '-set', 'odd=ä=|,', '-delete', 'role');
      await until(`the tags of ${node.name} to be everywhere`, async () => {
        for (const observer of all) {
          const tags = (await observer.members()).get(node.name)?.tags;
          expect(tags).toEqual({ kind: node.name[0], build: '7', odd: 'ä=|,' });
        }
        return true;
      });
      await until('the update to reach all handlers', () =>
        all.every(({ seen }) => seen.history(node.name).includes('update')),
      );
    }
  });

  it('delivers one event from each node to each node once', async () => {
    for (const node of all) await succeed(node, 'event', '-coalesce=false', 'single', node.name);
    await until(
      'the events',
      () => all.every(({ seen }) => seen.payloads('single').length >= all.length),
      ANTI_ENTROPY_MS,
    );
    for (const { name, seen } of all)
      expect([name, ...seen.payloads('single').sort()]).toEqual([name, 'r1', 'r2', 's1', 's2']);
  });

  it('delivers a burst that may not be coalesced in full', async () => {
    const { s1, r1 } = cluster;
    await Promise.all([sendEvents(s1, 'from-s', burst, false), sendEvents(r1, 'from-r', burst, false)]);
    for (const { name, seen } of all)
      for (const event of ['from-s', 'from-r']) {
        await until(`${event} at ${name}`, () => seen.payloads(event).length >= BURST, ANTI_ENTROPY_MS);
        expect(seen.payloads(event).sort()).toEqual([...burst].sort());
      }
  });

  it('delivers the last of a burst that may be coalesced', async () => {
    const { s2, r2 } = cluster;
    await Promise.all([sendEvents(s2, 'merged-s', burst, true), sendEvents(r2, 'merged-r', burst, true)]);
    for (const { name, seen } of all)
      for (const event of ['merged-s', 'merged-r']) {
        await until(`${event} at ${name}`, () => seen.payloads(event).includes(String(BURST - 1)));
        expect(seen.payloads(event).length).toBeLessThan(BURST);
      }
  });

  it('carries payloads of any bytes and of the largest size', async () => {
    const payloads = ['', 'two\nlines', 'x'.repeat(450), 'ünï\u0001|'];
    const { s1, r1 } = cluster;
    for (const [i, from] of [s1, r1].entries()) await sendEvents(from, `bytes-${i}`, payloads, false);
    for (const { name, seen } of all)
      for (const event of ['bytes-0', 'bytes-1'])
        await until(`${event} at ${name}`, () => {
          const got = seen.payloads(event);
          return got.length === payloads.length && payloads.every((payload) => got.includes(payload));
        });
  });

  it('answers queries of both kinds, with acks', async () => {
    const lines = ["Query 'load' dispatched", 'Total Acks: 4', 'Total Responses: 4'];
    const answers = all.flatMap(({ name }) => [
      `Ack from '${name}'`,
      `Response from '${name}': load of ${name}`,
    ]);
    const asked = await Promise.all([cluster.s1, cluster.r1].map((node) => succeed(node, 'query', 'load')));
    for (const text of asked) expect(bag(text)).toEqual([...lines, ...answers].sort());
  });

  it("passes a query's payload to the handlers, and discards the output of one that fails", async () => {
    const ask = (node: Daemon, ...args: string[]) => query(node, QUERY_TIMEOUT, '-no-ack', ...args);
    await Promise.all(
      [cluster.s1, cluster.r1].map(async (node) => {
        const [echo, silent, broken] = await Promise.all([
          ask(node, 'echo', 'ping-pong'),
          ask(node, 'silent'),
          ask(node, 'broken'),
        ]);
        expect(bag(echo)).toEqual(
          [
            ...all.map(({ name }) => `Response from '${name}': ping-pong`),
            "Query 'echo' dispatched",
            'Total Responses: 4',
          ].sort(),
        );
        expect(silent).toContain('Total Responses: 0');
        expect(broken).toContain('Total Responses: 0');
      }),
    );
  });

  it.concurrent.each([
    [
      ['-node=s2', '-node=r2', '-node=nobody'],
      ['r2', 's2'],
    ],
    [
      ['-tag', 'kind=^s$'],
      ['s1', 's2'],
    ],
    [['-tag', 'kind=r', '-tag', 'build=[[:digit:]]'], ['r1']],
    [
      ['-tag', 'role=(?i)S|R2', '-node=s2', '-node=r2', '-node=r1'],
      ['r2', 's2'],
    ],
    [
      ['-tag', 'missing=^$'],
      ['r1', 'r2', 's1', 's2'],
    ],
    [['-relay-factor=1'], ['r1', 'r2', 's1', 's2']],
    [
      ['-relay-factor=2', '-tag', 'kind=.'],
      ['r1', 'r2', 's1', 's2'],
    ],
    [['-relay-factor=200'], ['r1', 'r2', 's1', 's2']],
  ])('query %j is answered by %j', async (flags, names) => {
    await Promise.all(
      [cluster.s2, cluster.r2].map(async (node) => {
        const text = await query(node, '-format=json', QUERY_TIMEOUT, ...flags, 'load');
        const { Acks, Responses } = JSON.parse(text);
        expect({ from: node.name, acks: [...(Acks ?? [])].sort(), responses: Responses }).toEqual({
          from: node.name,
          acks: names,
          responses: Object.fromEntries(names.map((name) => [name, `load of ${name}\n`])),
        });
      }),
    );
  });

  it.concurrent('an invalid expression matches no member, and reeve reports it before sending the query', async () => {
    const flags = ['-format=json', QUERY_TIMEOUT, '-tag', 'kind=(', 'load'];
    const { Acks, Responses } = JSON.parse(await query(cluster.s2, ...flags));
    expect([Acks ?? [], Responses ?? {}]).toEqual([[], {}]);
    const { code, stderr } = await cluster.r2.cli(['query', ...flags]);
    expect(code).toBe(1);
    expect(stderr).toContain('invalid regular expression in -tag kind=(');
  });

  it('is reachable from both kinds', async () => {
    for (const node of [cluster.s1, cluster.r1]) {
      const text = await succeed(node, 'reachability', '-verbose');
      expect(text).toContain('Total members: 4, live members: 4');
      for (const { name } of all) expect(text).toContain(`Ack from '${name}'`);
      expect(text).toContain('Successfully contacted all live nodes');
    }
  });

  it('replays old events to joiners of both kinds that ask for them, and to no other', async () => {
    const { s1, r1 } = cluster;
    const joiner = (kind: 'serf' | 'reeve', name: string, host: number, seed: Node, ...more: string[]) =>
      startNode(real, kind, {
        name,
        ip: real.ip(1, host),
        args: [`-join=${seed.ip}`, '-disable-compression', ...more],
      });
    const [s3, r3, s4, r4] = await Promise.all([
      joiner('serf', 's3', 5, r1, '-replay'),
      joiner('reeve', 'r3', 6, s1, '-replay'),
      joiner('serf', 's4', 7, r1),
      joiner('reeve', 'r4', 8, s1),
    ]);
    all.push(s3, r3, s4, r4);
    for (const { name, seen } of [s3, r3])
      for (const event of ['from-s', 'from-r', 'merged-s']) {
        await until(`${event} at ${name}`, () => seen.payloads(event).length >= BURST, ANTI_ENTROPY_MS);
        expect(seen.payloads(event).sort()).toEqual([...burst].sort());
      }
    await waitForAll(
      all,
      all.map(({ name }) => name),
      'alive',
    );
    // Nodes that compress and nodes that do not understand one another.
    for (const [i, node] of all.entries())
      await succeed(node, 'event', '-coalesce=false', 'after', `${'compressible'.repeat(20)}${i}`);
    for (const { name, seen } of all)
      await until(
        `the new events at ${name}`,
        () => seen.payloads('after').length >= all.length,
        ANTI_ENTROPY_MS,
      );
    for (const { name, seen } of [s4, r4])
      expect([name, seen.userEvents().filter((line) => !line.startsWith('after '))]).toEqual([name, []]);
  });

  it('has delivered nothing twice and has seen no failures', () => {
    for (const { name, seen, logs } of all) {
      const events = seen.userEvents();
      expect([name, events.filter((line, i) => events.indexOf(line) !== i)]).toEqual([name, []]);
      for (const other of all) expect(seen.history(other.name)).not.toContain('failed');
      expect(logs()).not.toContain('EventMemberFailed');
    }
  });
});
