import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { AGENT } from '../agents.ts';
import { DEPLOY_JOB } from '../deploy-job.ts';
import { blocksUnder } from '../guides.ts';
import { publicJobs } from '../public-jobs.ts';
import { until } from '../until.ts';
import { BALANCER, MAX_CHANGE_MS, Site, type SiteOptions, WEB_PORT } from './site.ts';

/** The benchmark's site, which follows the guide for a rolling deploy. Its hosts are processes, so it can have more hosts than a lab. */

/** The web servers of this release respond with the status 500. */
export const BROKEN_RELEASE = 'v43';
const FIRST_RELEASE = 'v41';
const RELEASES = [FIRST_RELEASE, 'v42', BROKEN_RELEASE];

/** HAProxy does not retry, because a retry would hide a request to a stopped server. A busy machine needs long timeouts. */
const HAPROXY_DEFAULTS = ['retries 0', 'timeout connect 9s', 'timeout server 9s'];
/** The failure detection of this profile tolerates a busy machine. */
const PROFILE = { profile: 'lan' };

const [SCRIPT] = blocksUnder('docs/rolling-deploy.md', '## 1. Declare the job', 'sh');

export type RollingOptions = Pick<SiteOptions, 'webs' | 'haproxy' | 'loopback' | 'rate' | 'usesSocket'> & {
  /** The path of another release's program. */
  readonly program?: string;
};

export class RollingSite {
  readonly site: Site;
  readonly #options: RollingOptions;
  /** The pending restarts of web servers. */
  readonly #restarts: Promise<void>[] = [];
  #isClosed = false;

  /** Starts the site, and resolves when the client has received answers. */
  static async open(options: RollingOptions): Promise<RollingSite> {
    const site = await Site.open({ ...options, server: 'check', defaults: HAPROXY_DEFAULTS });
    const rolling = new RollingSite(site, options);
    try {
      await rolling.#start();
      return rolling;
    } catch (error) {
      await rolling.close();
      throw error;
    }
  }

  private constructor(site: Site, options: RollingOptions) {
    this.site = site;
    this.#options = options;
  }

  /** Runs shell commands against the balancer's agent, and stops at the first command that fails. */
  async run(commands: string): Promise<{ status: number; output: string }> {
    const reeve = `reeve() { '${process.execPath}' '${this.#options.program ?? AGENT}' "$@"; }`;
    const env = { ...process.env, REEVE_RPC_ADDR: `unix:${this.site.socket(BALANCER)}` };
    const shell = spawn('sh', ['-ec', `exec 2>&1\n${reeve}\n${commands}`], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const [output, [status]] = await Promise.all([text(shell.stdout), once(shell, 'exit')]);
    return { status, output };
  }

  release(host: string): string {
    return basename(readlinkSync(this.#path(host, 'app/current')));
  }

  /** Describes each request that has failed since the site started. */
  async lostRequests(): Promise<string[]> {
    await this.site.untilRequestsEnded();
    const lost = this.site.asked.filter(({ by }) => by === undefined);
    return lost.map(({ at, trouble }) => `${new Date(at).toISOString()} ${trouble}`);
  }

  /** Waits until each of these hosts has answered a new request with this release. */
  #untilServing(hosts: readonly string[], release: string): Promise<true> {
    const known = this.site.asked.length;
    return until(
      `${hosts.join(', ')} serve ${release}`,
      () => {
        const answers = new Set(this.site.asked.slice(known).map(({ by }) => by));
        return hosts.every((host) => answers.has(`${host} ${release}`));
      },
      MAX_CHANGE_MS,
    );
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#restarts);
    await this.site.close();
  }

  async #start(): Promise<void> {
    const { site } = this;
    const { webs } = this.#options;
    site.startAgent(BALANCER, '', PROFILE, this.#options.program);
    for (const host of webs) this.#install(host);
    await Promise.all(webs.map((host) => this.#startWeb(host)));
    await site.untilAlive(BALANCER, 1);
    for (const host of webs) this.#startAgent(host);
    for (const host of webs) await site.untilAlive(host, webs.length + 1);
    await until(
      'the file lists all hosts, and all checks pass',
      async () => {
        const [renderer] = await site.rpc(BALANCER, (client) => client.renderers());
        // While all checks fail, the renderer also lists all hosts, but it reports a warning.
        return (
          renderer?.state === 'idle' && renderer.members === webs.length && renderer.warnings === undefined
        );
      },
      MAX_CHANGE_MS,
    );
    await site.startBalancer();
    site.startLoad();
    await this.#untilServing(webs, FIRST_RELEASE);
  }

  #path(host: string, name: string): string {
    return join(this.site.folder, host, name);
  }

  /** Adapts text from a guide to a host. `systemctl` becomes the path of a stand-in, so the real program never runs. */
  #adapted(host: string, block: string): string {
    return block
      .replaceAll('/etc/reeve/', `${this.#path(host, '')}/`)
      .replaceAll('/srv/app', this.#path(host, 'app'))
      .replaceAll('127.0.0.1', `${this.site.net.address(host)}:${WEB_PORT}`)
      .replaceAll('systemctl', this.#path(host, 'service-manager'));
  }

  #install(host: string): void {
    for (const release of RELEASES)
      mkdirSync(this.#path(host, `app/releases/${release}`), { recursive: true });
    symlinkSync(`releases/${FIRST_RELEASE}`, this.#path(host, 'app/current'));
    writeFileSync(this.#path(host, 'switch-release.sh'), this.#adapted(host, SCRIPT), {
      mode: 0o755,
    });
    // The stand-in only kills the web server, and this class starts it again. As with a systemd service of the type
    // `simple`, a restart therefore returns before the web server listens.
    const standIn = `#!/bin/sh\n[ "$1" = restart ] || exit 0\nkill -KILL $(cat '${this.#path(host, 'web.pid')}')\n`;
    writeFileSync(this.#path(host, 'service-manager'), standIn, { mode: 0o755 });
  }

  async #startWeb(host: string): Promise<void> {
    const release = this.release(host);
    const web = await this.site.startWeb(host, `${host} ${release}`, release === BROKEN_RELEASE ? 500 : 200);
    writeFileSync(this.#path(host, 'web.pid'), `${web.pid}\n`);
    web.once('exit', () => {
      if (!this.#isClosed) this.#restarts.push(this.#startWeb(host));
    });
  }

  #startAgent(host: string): void {
    const { checks, jobs } = JSON.parse(this.#adapted(host, DEPLOY_JOB));
    // With this job, a broken release fails quickly.
    jobs['quick-deploy'] = { ...jobs.deploy, checks_timeout: '2s' };
    this.site.startAgent(
      host,
      'web',
      {
        checks,
        jobs: publicJobs(jobs),
        state_dir: this.#path(host, 'state'),
        ...PROFILE,
      },
      this.#options.program,
    );
  }
}
