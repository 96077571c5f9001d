import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { until } from '../until.ts';
import { BALANCER, MAX_CHANGE_MS, Site } from './site.ts';

/** A site whose hosts define the services `web` and `api`, and whose HAProxy is updated through its socket. */
export async function openSocketSite(
  haproxy: string,
  webs: readonly string[],
  loopback: string,
  profile = 'local',
): Promise<Site> {
  // HAProxy's own health checks are off, so that only reeve takes a server out of service.
  const options = { webs, haproxy, server: 'maxconn 10', loopback, rate: 0, usesSocket: true };
  const site = await Site.open(options);
  try {
    site.startAgent(BALANCER, '', { profile });
    for (const host of webs) startHost(site, host, profile);
    await until(
      'all instances are in the file',
      () => site.servers().length === 2 * webs.length,
      MAX_CHANGE_MS,
    );
    await site.startBalancer();
    return site;
  } catch (error) {
    await site.close();
    throw error;
  }
}

export function startHost(site: Site, host: string, profile = 'local'): void {
  site.startAgent(host, '', { profile, services: { web: { port: 8080 }, api: { port: 9000, weight: 5 } } });
}

/** The servers to which the running HAProxy sends requests, each as `BACKEND/SERVER`. */
export async function serving(site: Site): Promise<string[]> {
  const socket = connect(join(site.folder, 'stats'));
  socket.write('show servers state\n');
  const rows = (await text(socket)).split('\n').map((line) => line.split(' '));
  return rows
    .filter((row) => row[6] === '0')
    .map((row) => `${row[1]}/${row[3]}`)
    .sort();
}
