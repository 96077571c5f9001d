import { existsSync, readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { HistoryEntry } from '../../../src/api/history.ts';
import { HEARTBEAT_MS } from '../../../src/servers/http/events.ts';
import { type FakeCluster, type FakeClusterOptions, fakeCluster } from './fake-cluster.ts';
import { FakeJobs, fakeSettings } from './fake-jobs.ts';
import { fakeProblems } from './fake-problems.ts';
import { fakeServices } from './fake-services.ts';

/**
 * Imitates an agent's HTTP API, for clusters that a test cannot run, such as thousands of members or an
 * isolated node.
 */
export interface FakeAgent {
  readonly url: string;
  readonly cluster: FakeCluster;
  readonly jobs: FakeJobs;
  /** Publishes a history entry. */
  publish(entry: Omit<HistoryEntry, 'id' | 'at'>): void;
  close(): Promise<void>;
}

const PAGE = join(fileURLToPath(import.meta.url), '../../../../dist/page');

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; connect-src 'self'; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/** The names of members, sites, services, duties, jobs, settings, users and tags that `hasLongNames` extends. */
const NAMES =
  /\b(?:(?:fra|ams|nyc|sin)(?:-[a-z]+\d+)?|api|postgres|haproxy|db-primary|backup|deploy|color|green)\b/g;
/** The suffix has no character at which a browser breaks a line. */
export const SUFFIX = '_production_eu_central_1_payments_7f9c4d6b8e2a';

export async function startFakeAgent(
  options: FakeClusterOptions & {
    readonly port?: number;
    readonly aheadMs?: number;
    readonly hasLongNames?: boolean;
  },
): Promise<FakeAgent> {
  const toJson = (value: unknown): string =>
    JSON.stringify(value).replace(NAMES, options.hasLongNames ? `$&${SUFFIX}` : '$&');
  const send = (response: ServerResponse, entry: HistoryEntry): void => {
    response.write(`id: ${entry.id}\ndata: ${toJson(entry)}\n\n`);
  };
  const cluster = fakeCluster(options);
  const events = [...cluster.events];
  const webServers = cluster.members.filter(({ tags }) => tags['role'] === 'web').map(({ name }) => name);
  const jobs = new FakeJobs(cluster.node, webServers);
  const listeners = new Set<ServerResponse>();
  const server = createServer((request, response) => {
    const url = new URL((request.url ?? '/').replace(SUFFIX, ''), 'http://stand-in');
    if (url.pathname === '/v1/events' && request.headers.accept === 'text/event-stream') {
      response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':\n\n');
      const after = Number(url.searchParams.get('after'));
      for (const entry of events) if (entry.id > after) send(response, entry);
      listeners.add(response);
      const heartbeat = setInterval(() => response.write(':\n\n'), HEARTBEAT_MS);
      response.once('close', () => {
        clearInterval(heartbeat);
        listeners.delete(response);
      });
      return;
    }
    const answer = answerTo(url, { cluster, jobs }, events, options.aheadMs);
    if (answer === undefined) file(request, response, url.pathname);
    else response.writeHead(200, { 'content-type': 'application/json' }).end(toJson(answer));
  });
  await new Promise<void>((resolve) => server.listen(options.port ?? 0, '127.0.0.1', resolve));
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    cluster,
    jobs,
    publish: (fields) => {
      const entry = { ...fields, id: events.length + 1, at: new Date().toISOString() };
      events.push(entry);
      for (const listener of listeners) send(listener, entry);
    },
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

function answerTo(
  { pathname, searchParams }: URL,
  { cluster, jobs }: Pick<FakeAgent, 'cluster' | 'jobs'>,
  events: readonly HistoryEntry[],
  aheadMs = 0,
): unknown {
  const [, version, what, name] = pathname.split('/');
  if (version !== 'v1') return undefined;
  const now = new Date(Date.now() + aheadMs).toISOString();
  if (what === 'members' && name !== undefined) return whyOf(decodeURIComponent(name), cluster, events);
  if (what === 'members')
    return { node: cluster.node, now, warnings: cluster.warnings, members: cluster.members };
  if (what === 'services')
    return {
      node: cluster.node,
      services: fakeServices(cluster.members, cluster.failing, cluster.extraServices),
    };
  if (what === 'jobs') return name === undefined ? jobs.list() : jobs.runs().find(({ id }) => id === name);
  if (what === 'settings') return fakeSettings(cluster.node);
  if (what === 'health') return cluster.health;
  if (what === 'cluster-health') return fakeProblems(cluster);
  if (what === 'renderers') return { renderers: cluster.renderers };
  if (what === 'handlers') return { handlers: cluster.handlers };
  const types = searchParams.get('type')?.split(',');
  const found = events.filter(({ type }) => types === undefined || types.includes(type));
  return { first: 1, last: events.length, events: found.slice(-Number(searchParams.get('limit') ?? 1000)) };
}

function whyOf(name: string, { members }: FakeCluster, events: readonly HistoryEntry[]): unknown {
  const member = members.find((each) => each.name === name);
  const isWell = member?.status === 'alive';
  const why = isWell
    ? { verdict: `${name} is alive.`, sentences: ['It answered this node 2 seconds ago.'], next: [] }
    : {
        verdict: `${name} is ${member?.status}: no member can reach it.`,
        sentences: [
          'fra-web2 asked it at 14:02:11 and got no answer, nor did 3 members that it asked to try.',
          'Three others confirmed the suspicion. It had 4.2 seconds to report that it was alive and did not.',
        ],
        next: [
          `Look at the host ${name} itself: does it run, does it answer a ping?`,
          'If others in its site failed at the same minute, look at what they share.',
        ],
      };
  return { member, why, history: events.filter(({ node }) => node === name) };
}

function file(request: IncomingMessage, response: ServerResponse, pathname: string): void {
  const path = join(PAGE, pathname === '/' ? 'index.html' : pathname);
  if (!existsSync(path)) {
    response.writeHead(404).end();
    return;
  }
  const isSmaller = existsSync(`${path}.gz`) && String(request.headers['accept-encoding']).includes('gzip');
  response.writeHead(200, {
    'content-type': TYPES[extname(path)] ?? 'application/octet-stream',
    'content-security-policy': POLICY,
    ...(isSmaller ? { 'content-encoding': 'gzip' } : {}),
  });
  response.end(readFileSync(isSmaller ? `${path}.gz` : path));
}
