import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { LAN, startReeve, stopAll } from '../../support/agents.ts';
import { conda } from '../../support/consul.ts';
import { folderOfFile } from '../../support/folder.ts';
import {
  FRONT_PORT,
  startProgram,
  startTraefik,
  startWeb,
  TRAEFIK_TAGS,
  traefikBackends,
  WEB_PORT,
} from '../../support/load-balancer/traefik.ts';
import { until } from '../../support/until.ts';

/** A rolling job restarts three web servers behind Traefik, which finds them through the Consul API. */

const TRAEFIK = conda('traefik');
const BALANCER = '127.87.142.10';
const WEBS = ['127.87.142.1', '127.87.142.2', '127.87.142.3'];
const REQUESTS_PER_SECOND = 100;

const folder = folderOfFile();
let isStopped = false;
afterAll(() => {
  isStopped = true;
  return stopAll();
});

/** Keeps a web server running, as a service manager does. Each response names the host and its release. */
async function superviseWeb(ip: string): Promise<void> {
  const web = await startWeb(ip, `${ip} ${readFileSync(join(folder, `${ip}.release`), 'utf8').trim()}`);
  writeFileSync(join(folder, `${ip}.pid`), `${web.pid}`);
  web.once('exit', () => isStopped || void superviseWeb(ip));
}

async function startWebHost(ip: string, index: number): Promise<void> {
  const path = join(folder, ip);
  writeFileSync(`${path}.release`, 'v1');
  const script = `#!/bin/sh\necho "$1" > '${path}.release'\nkill -KILL $(cat '${path}.pid')\n`;
  writeFileSync(`${path}.sh`, script, { mode: 0o755 });
  const config = {
    checks: { app: { http: `http://${ip}:${WEB_PORT}/`, interval: '1s' } },
    services: { web: { port: WEB_PORT, tags: TRAEFIK_TAGS, checks: ['app'] } },
    // Traefik needs about 3 s. The rest is a margin for stalls.
    jobs: { deploy: { run: `${path}.sh`, drain: true, drain_wait: '8s', signers: 'none' } },
    state_dir: `${path}.state`,
  };
  writeFileSync(`${path}.json`, JSON.stringify(config));
  await superviseWeb(ip);
  const args = [LAN, '-tag=tier=web', `-config-file=${path}.json`, `-join=${BALANCER}`];
  await startReeve({ name: `web${index + 1}`, ip, args });
}

/**
 * Returns the flag that gives Traefik a default certificate. Without it, Traefik generates an RSA key before it applies
 * each change, which takes seconds on a busy machine.
 */
function certificateFlag(): string {
  const [certFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', keyFile];
  execFileSync('openssl', ['req', '-x509', ...key, '-subj', '/CN=lb', '-out', certFile], { stdio: 'pipe' });
  const config = { tls: { stores: { default: { defaultCertificate: { certFile, keyFile } } } } };
  writeFileSync(join(folder, 'tls.yml'), JSON.stringify(config));
  return `--providers.file.filename=${join(folder, 'tls.yml')}`;
}

/** Starts the client. The result returns the outcome of each request, in the order in which the requests began. */
function startLoad(): () => (string | undefined)[] {
  const script = join(import.meta.dirname, '../../support/load-balancer/load.mjs');
  const url = `http://${BALANCER}:${FRONT_PORT}/`;
  const load = startProgram([process.execPath, script, url, `${REQUESTS_PER_SECOND}`]);
  return () => {
    const outcomes: string[] = [];
    for (const line of load.output().split('\n').slice(0, -1)) {
      const [, , outcome, number] = JSON.parse(line) as [number, number, string, number];
      outcomes[number] = outcome;
    }
    // A request that is still in flight becomes undefined.
    return [...outcomes];
  };
}

describe.skipIf(TRAEFIK === undefined)('Traefik with the Consul API', () => {
  it('loses no request during a rolling deploy', {
    timeout: 150_000,
  }, async () => {
    // Over TCP, the agent identifies its client from the kernel's socket table, which the load makes long.
    const socket = join(folder, 'lb.sock');
    const balancer = await startReeve({
      name: 'lb',
      ip: BALANCER,
      args: [
        LAN,
        `-consul-addr=${BALANCER}:8500`,
        `-state-dir=${join(folder, 'lb.state')}`,
        `-rpc-socket=${socket}`,
      ],
    });
    await Promise.all(WEBS.map(startWebHost));
    startTraefik(TRAEFIK!, BALANCER, certificateFlag());
    await expect.poll(() => traefikBackends(BALANCER), { timeout: 30_000 }).toEqual(WEBS);
    const outcomes = startLoad();
    const untilServing = (release: string) =>
      until(`every host to serve ${release}`, () =>
        WEBS.every((ip) => outcomes().includes(`${ip} ${release}`)),
      );
    await untilServing('v1');

    const deploy = await balancer.cli(
      ['job', 'run', '-watch-time=1s', '-tag=tier=web', '-batch=1', 'deploy', 'v2'],
      {
        env: { SERF_RPC_ADDR: `unix:${socket}` },
        timeoutMs: 100_000,
      },
    );
    expect(deploy).toMatchObject({ code: 0 });
    await untilServing('v2');

    const begun = outcomes().length;
    await until('the requests in flight', () => !outcomes().slice(0, begun).includes(undefined));
    expect(outcomes().filter((outcome) => outcome?.startsWith('!'))).toEqual([]);
    console.info(`Traefik answered all ${begun} requests.`);
  });
});
