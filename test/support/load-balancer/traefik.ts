import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { collect, track } from '../agents.ts';

/** Traefik in front of web servers on loopback addresses. `stopAll` stops every process that these functions start. */

export const WEB_PORT = 8080;
export const FRONT_PORT = 8000;
const API_PORT = 8001;

/** The service tags from which Traefik builds its route. */
export const TRAEFIK_TAGS = ['traefik.enable=true', 'traefik.http.routers.web.rule=PathPrefix(`/`)'];

/** Starts a program that runs until `stopAll`. */
export function startProgram(
  [program = '', ...args]: readonly string[],
  env: Readonly<Record<string, string>> = {},
): ChildProcess & { output(): string } {
  const child = spawn(program, args, { env: { ...process.env, ...env } });
  track(child);
  return Object.assign(child, { output: collect(child) });
}

/** Starts a web server that responds to every request with this body. */
export async function startWeb(ip: string, body: string): Promise<ChildProcess> {
  const web = startProgram([process.execPath, join(import.meta.dirname, 'web.mjs'), ip, `${WEB_PORT}`, body]);
  await once(web.stdout!, 'data');
  return web;
}

/** Starts Traefik on the address of an agent that serves the Consul API. Traefik does not retry requests by default. */
export function startTraefik(
  program: string,
  ip: string,
  ...flags: string[]
): ReturnType<typeof startProgram> {
  return startProgram([
    program,
    '--global.checkNewVersion=false',
    '--global.sendAnonymousUsage=false',
    `--entryPoints.web.address=${ip}:${FRONT_PORT}`,
    `--entryPoints.traefik.address=${ip}:${API_PORT}`,
    '--api.insecure=true',
    `--providers.consulCatalog.endpoint.address=${ip}:8500`,
    '--providers.consulCatalog.exposedByDefault=false',
    '--providers.consulCatalog.watch=true',
    ...flags,
  ]);
}

/** The sorted IP addresses to which Traefik sends the requests for the service `web`. */
export async function traefikBackends(ip: string): Promise<string[]> {
  const response = await fetch(`http://${ip}:${API_PORT}/api/http/services/web@consulcatalog`);
  const service = (await response.json()) as { loadBalancer?: { servers: { url: string }[] } };
  return (service.loadBalancer?.servers ?? []).map(({ url }) => new URL(url).hostname).sort();
}
