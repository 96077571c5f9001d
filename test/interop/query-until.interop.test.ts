import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { plainQuery } from '../../src/base/requests.ts';
import { RpcClient } from '../../src/servers/rpc/client/client.ts';
import { PING_QUERY } from '../../src/servers/rpc/protocol.ts';
import { LATE_PROBE, stopAll } from '../support/agents.ts';
import { type Cluster, complaints, describeMixed, startCluster, succeed } from './mixed.ts';

afterAll(stopAll);

/** Far beyond what a test waits: a query that ends in time has ended early. */
const TIMEOUT = '-timeout=1h';

describeMixed('queries in a mixed cluster', (real) => {
  describe('end early for our command line at our agent', () => {
    let cluster: Cluster;

    beforeAll(async () => {
      cluster = await startCluster(real, 79, (name) => [
        '-event-handler=query:all=printf ok',
        ...(name.endsWith('1') ? ['-event-handler=query:some=printf ok', '-tag=half=first'] : []),
      ]);
    });

    it('once every member, real or ours, has answered', async () => {
      const said = await succeed(cluster.r1, 'query', TIMEOUT, 'all');
      expect(said.match(/^Response from '\w+': ok$/gm)).toHaveLength(4);
      expect(said).toMatch(/\nTotal Acks: 4\nTotal Responses: 4\n$/);
    });

    it('once all those the filters choose have answered', async () => {
      const tagged = await succeed(cluster.r2, 'query', TIMEOUT, '-tag=half=^f', 'some');
      expect(tagged).toMatch(/\nTotal Responses: 2\n$/);
      const named = await succeed(cluster.r2, 'query', TIMEOUT, '-node=s1', 'some');
      expect(named).toMatch(/\nTotal Responses: 1\n$/);
    });

    it('with no member to wait for, naming silent members on stderr if requested', async () => {
      const { code, stdout, stderr } = await cluster.r1.cli([
        'query',
        TIMEOUT,
        '--strict',
        '-node=ghost',
        'all',
      ]);
      expect({ code, stdout, stderr }).toEqual({
        code: 4,
        stdout: "Query 'all' dispatched\nTotal Acks: 0\nTotal Responses: 0\n",
        stderr: "No member is called 'ghost'. 'reeve members' lists all members.\nNo answer from: ghost\n",
      });
    });

    it('or at the deadline, with no reason for a silent Serf agent and no warning in its log', async () => {
      const warnings = () => complaints(cluster.s2).filter((line) => !LATE_PROBE.test(line));
      const before = warnings();
      const { code, stderr } = await cluster.r1.cli(['query', '-timeout=1s', '-strict', '-node=s2', 'some']);
      expect(code).toBe(4);
      expect(stderr).toMatch(/^No answer from: s2( \(only acknowledged\))?\n$/);
      expect(warnings()).toEqual(before);
    });

    it('once every member has acknowledged the ping that reachability sends', async () => {
      await using client = await RpcClient.connect({ address: { host: cluster.r1.ip, port: 7373 } });
      const ping = { ...plainQuery(PING_QUERY, null), requestAck: true, timeoutMs: 3_600_000 };
      const acks: string[] = [];
      for await (const record of await client.query({ ...ping, until: 'acks' })) {
        if (record.type === 'ack') acks.push(record.from);
      }
      expect(acks.sort()).toEqual(['r1', 'r2', 's1', 's2']);
      expect(await succeed(cluster.r1, 'reachability')).toContain('Successfully contacted all live nodes');
    });
  });
});
