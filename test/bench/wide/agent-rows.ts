import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { OPERATION_LIST } from '../../../src/api/operations.ts';
import { runProgram } from '../../support/agents.ts';
import { dnsQuery } from '../../support/dns.ts';
import type { Host } from '../changes/hosts.ts';
import { crowdName } from '../fake-members.ts';
import { ENV } from '../fleet.ts';
import type { Row } from './cpu.ts';
import { JOB, QUERY } from './members.ts';

/** The commands, routes and DNS queries of an agent. */

const HTTP_PORT = 7470;
export const CONSUL_PORT = 8500;
const DNS_PORT = 8600;
const MAX_CALL_MS = 300_000;
/** Longer than the agent caches the problems of other members. */
export const SURVEY_PAUSE_MS = 3_100;
/** A reload makes the renderers run within this time. */
const RENDER_PAUSE_MS = 2_500;
/** `reeve health` exits with this code if it has a warning. */
const WARNING_CODE = 1;

const MEMBER = crowdName(7);

const COMMANDS = [
  'version',
  'members',
  'members -json',
  'members -tag role=web -detailed',
  'info',
  'health',
  `why ${MEMBER}`,
  'history',
  'services',
  'services web',
  'checks',
  'duty',
  'job list',
  'maint',
  'render',
  'handlers',
  'setting list',
  'event ping 1',
  // The filter excludes the agent itself, which has no handler and would make the command wait for its timeout.
  `query -tag role=web ${QUERY}`,
  'reachability',
  'keys -list',
];

/** The routes of operations that need neither a run's ID nor the answers of other members. */
const OPERATION_ROUTES = OPERATION_LIST.flatMap(([name, { http }]) =>
  http === undefined || http.path.includes('{id}') || name === 'cluster-health'
    ? []
    : http.path.replace('{name}', MEMBER),
);
const ROUTES = [...OPERATION_ROUTES, '/v1/events', '/v1/sd', '/v1/sd?service=web', '/metrics', '/readyz'];
const CONSUL_ROUTES = [
  '/v1/health/service/web',
  '/v1/health/checks/web',
  `/v1/health/node/${MEMBER}`,
  '/v1/health/state/any',
  '/v1/catalog/services',
  '/v1/catalog/service/web',
  '/v1/catalog/nodes',
  `/v1/catalog/node/${MEMBER}`,
  '/v1/agent/members',
  '/v1/agent/self',
];

export function serversAt(ip: string): object {
  return {
    http_addr: `${ip}:${HTTP_PORT}`,
    consul_addr: `${ip}:${CONSUL_PORT}`,
    dns_addr: `${ip}:${DNS_PORT}`,
  };
}

/** Throws if the command fails, because a failure would look fast. */
export async function runCommand({ program, ip }: Host, command: string, input?: string): Promise<void> {
  const env = { ...ENV, REEVE_RPC_ADDR: `${ip}:7373` };
  const { code, stdout, stderr } = await runProgram([program, ...command.split(' ')], {
    env,
    timeoutMs: MAX_CALL_MS,
    ...(input !== undefined && { input }),
  });
  if (code === 0 || (code === WARNING_CODE && command.startsWith('health'))) return;
  throw new Error(`'reeve ${command}' exited with ${code}: ${stderr || stdout}`);
}

export function commandRow(host: Host, command: string): Row {
  return { title: `reeve ${command}`, calls: 3, call: () => runCommand(host, command) };
}

export function routeRow({ ip }: Host, path: string, port = HTTP_PORT): Row {
  const call = async (): Promise<void> => {
    const response = await fetch(`http://${ip}:${port}${path}`);
    const body = await response.text();
    if (!response.ok) throw new Error(`GET ${path} returned ${response.status}: ${body}`);
  };
  return { title: `${port === CONSUL_PORT ? 'Consul ' : ''}GET ${path}`, calls: 30, call };
}

export function dnsRow({ ip }: Host, name: string): Row {
  const call = async (): Promise<void> => {
    const socket = createSocket('udp4');
    socket.send(dnsQuery(name), DNS_PORT, ip);
    await once(socket, 'message', { signal: AbortSignal.timeout(MAX_CALL_MS) }).finally(() => socket.close());
  };
  return { title: `DNS ${name}`, calls: 200, call };
}

/** A command that gets a new value in each call, because it would skip a repeated one. */
function changeRow(host: Host, command: string, argumentsOf: (serial: number) => string): Row {
  let serial = 0;
  const call = (): Promise<void> => runCommand(host, `${command} ${argumentsOf(++serial)}`);
  return { title: `reeve ${command}`, calls: 2, call };
}

export function agentRows(host: Host): readonly Row[] {
  return [
    ...COMMANDS.map((command) => commandRow(host, command)),
    ...ROUTES.map((path) => routeRow(host, path)),
    ...CONSUL_ROUTES.map((path) => routeRow(host, path, CONSUL_PORT)),
    dnsRow(host, 'web.service.reeve'),
    { ...commandRow(host, 'status'), calls: 2, pauseMs: SURVEY_PAUSE_MS },
    { ...commandRow(host, 'reload'), calls: 2, pauseMs: RENDER_PAUSE_MS },
    commandRow(host, `rtt ${host.name}`),
    { ...changeRow(host, 'tags -set', (serial) => `build=${serial}`), pauseMs: RENDER_PAUSE_MS },
    changeRow(host, 'setting set', (serial) => `-timeout=60s build ${serial}`),
    { ...commandRow(host, `job run ${JOB}`), calls: 1 },
  ];
}
