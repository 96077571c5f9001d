import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { allowLateGossip } from '../../../src/servers/rpc/client/late-gossip.ts';
import type { Host } from '../changes/hosts.ts';
import { type Crowd, crowdName } from '../fake-members.ts';
import { CONSUL_PORT, dnsRow, routeRow, runCommand } from '../wide/agent-rows.ts';
import { QUERY } from '../wide/members.ts';

export const MEMBERS = 100;

const ROUTES = ['/v1/members', '/metrics', '/v1/sd', '/v1/events', '/readyz'];
const PAYLOAD_BYTES = 200;
const QUERY_TIMEOUT_MS = 500;

export interface Activity {
  readonly title: string;
  readonly pauseMs: number;
  /** @param serial counts this activity's calls, from 1 */
  call(serial: number): unknown;
}

export function activitiesOf(host: Host, crowd: Crowd, client: RpcClient): readonly Activity[] {
  /** Each new host replaces the previous one, so that the cluster keeps its size. */
  const replaceHost = async (serial: number): Promise<void> => {
    crowd.setLoad(host.ip, MEMBERS + serial, 1);
    if (serial === 1) return;
    crowd.fail(host.ip, MEMBERS + serial - 1);
    await allowLateGossip(client.forceLeave(crowdName(MEMBERS + serial - 1), true), () => {});
  };
  const query = async (): Promise<void> => {
    const filterTags = new Map([['role', 'web']]);
    await Array.fromAsync(
      await client.query({ name: QUERY, filterTags, requestAck: true, timeoutMs: QUERY_TIMEOUT_MS }),
    );
  };
  const reload = async (serial: number): Promise<void> => {
    const handlers = { edited: { run: `cat >/dev/null # ${serial}`, events: ['user:deploy'] } };
    writeFileSync(
      join(host.folder, 'edited.json'),
      JSON.stringify({ handlers, tags: { build: `${serial}` } }),
    );
    await runCommand(host, 'reload');
  };
  return [
    { title: 'joins', pauseMs: 2_000, call: replaceHost },
    {
      title: 'tag changes',
      pauseMs: 100,
      call: (serial) => crowd.setLoad(host.ip, serial % MEMBERS, serial),
    },
    {
      title: 'events',
      pauseMs: 500,
      call: (serial) => client.event('deploy', Buffer.from(`${serial}`.padEnd(PAYLOAD_BYTES))),
    },
    { title: 'queries', pauseMs: 1_000, call: query },
    { title: 'member lists', pauseMs: 200, call: () => client.members() },
    {
      title: 'HTTP requests',
      pauseMs: 200,
      call: (serial) => routeRow(host, ROUTES[serial % ROUTES.length] as string).call(),
    },
    {
      title: 'Consul requests',
      pauseMs: 1_000,
      call: routeRow(host, '/v1/health/service/web', CONSUL_PORT).call,
    },
    { title: 'DNS queries', pauseMs: 200, call: dnsRow(host, 'web.service.reeve').call },
    { title: 'reloads', pauseMs: 10_000, call: reload },
  ];
}
