import { once } from 'node:events';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { SERF_BIN } from '../support/interop.ts';
import { type Agent, connect, sleep, startAgent, statuses, stopAll, timeUntil } from './fleet.ts';
import { cleanUp, failures, line, path, verify } from './handlers-tools.ts';

/**
 * Checks whether scripts that add members on join and remove them on leave or failure converge. Each scenario gets five new
 * agents with the default profile, and the scripts run on the first agent. Run: npm run bench -- convergence
 */

const HOSTS = [1, 2, 3, 4, 5];
/** This limit exceeds the minute for which reeve waits after a blackout. */
const MAX_WAIT_MS = 90_000;

class Site {
  readonly #kind: Agent['kind'];
  readonly #block: string;
  readonly #agents = new Map<number, Agent>();
  /** A folder with one file for each listed member. */
  readonly #list: string;

  constructor(kind: Agent['kind'], block: string) {
    this.#kind = kind;
    this.#block = block;
    this.#list = path(block);
    mkdirSync(this.#list);
  }

  /** Configures a join script and a removal script that sleeps first. Configures no scripts if `pauseSeconds` is undefined. */
  configure(pauseSeconds: number | undefined): void {
    const each = (command: string): string => `cd ${this.#list} && cut -f1 | xargs ${command}`;
    const scripts = [
      `member-join=${each('touch')}`,
      `member-leave,member-failed=sleep ${pauseSeconds}; kill -0 $PPID && ${each('rm -f')}`,
    ];
    writeFileSync(
      `${this.#list}.json`,
      JSON.stringify({ event_handlers: pauseSeconds === undefined ? [] : scripts }),
    );
  }

  async start(...hosts: number[]): Promise<void> {
    for (const n of hosts) {
      const ip = `${this.#block}.${n}`;
      const agent = startAgent(this.#kind, `n${n}`, ip, [
        `-${this.#kind === 'serf' ? 'snapshot' : 'state-dir'}=${path(ip)}`,
        ...[...this.#agents.values()].slice(0, 1).map((peer) => `-join=${peer.ip}`),
        ...(n === 1 ? [`-config-file=${this.#list}.json`] : []),
      ]);
      await timeUntil('the start', () => agent.output.includes('Log data will now stream in'), 30_000);
      this.#agents.set(n, agent);
    }
  }

  async stop(signal: 'SIGINT' | 'SIGKILL' | 'leave', ...hosts: number[]): Promise<void> {
    for (const n of hosts) {
      const agent = this.#agents.get(n) as Agent;
      const exited = once(agent.process, 'exit');
      if (signal === 'leave') await (await connect(agent)).leave();
      else agent.process.kill(signal);
      await exited;
      this.#agents.delete(n);
    }
  }

  reload(): void {
    this.#agents.get(1)?.process.kill('SIGHUP');
  }

  /** True if both the first agent and its scripts list exactly the running agents. */
  async isRight(): Promise<boolean> {
    const running = [...this.#agents.values()]
      .map(({ name }) => name)
      .sort()
      .join();
    const alive = [...(await statuses(this.#agents.get(1) as Agent))].filter(
      ([, status]) => status === 'alive',
    );
    return readdirSync(this.#list).sort().join() === running && alive.length === this.#agents.size;
  }
}

const SCENARIOS: Record<string, { readonly pause?: number; run(site: Site): Promise<void> }> = {
  'A member is killed': { pause: 0, run: (site) => site.stop('SIGKILL', 5) },
  'A reload adds the scripts': {
    async run(site) {
      site.configure(0);
      site.reload();
    },
  },
  'A member restarts during its slow removal': {
    pause: 5,
    async run(site) {
      await site.stop('SIGINT', 5);
      await site.start(5);
      await sleep(10_000);
    },
  },
  'One member leaves and one dies during a reboot': {
    pause: 0,
    async run(site) {
      await site.stop('SIGINT', 1);
      await site.stop('leave', 4);
      await site.stop('SIGKILL', 5);
      await sleep(15_000);
      await site.start(1);
    },
  },
  'The host crashes during a removal': {
    pause: 8,
    async run(site) {
      await site.stop('leave', 5);
      await sleep(2_000);
      await site.stop('SIGKILL', 1);
      await site.start(1);
    },
  },
  'One host stays off after a blackout': {
    pause: 0,
    async run(site) {
      await site.stop('SIGKILL', ...HOSTS);
      await site.start(1, 2, 3, 4);
    },
  },
};

/** Resolves to the seconds from the scenario's last step until the list is right, or to `wrong`. */
async function measure(site: Site, { pause, run }: (typeof SCENARIOS)[string]): Promise<string> {
  site.configure(pause);
  await site.start(...HOSTS);
  await sleep(8_000);
  await run(site);
  return timeUntil('the list', () => site.isRight(), MAX_WAIT_MS).then(
    (ms) => `${(ms / 1_000).toFixed(1)} s`,
    () => 'wrong',
  );
}

try {
  await Promise.all(
    Object.entries(SCENARIOS).map(async ([name, scenario], index) => {
      const [reeve, serf] = await Promise.all([
        measure(new Site('reeve', `127.113.${index}`), scenario),
        SERF_BIN === undefined ? 'is not installed' : measure(new Site('serf', `127.114.${index}`), scenario),
      ]);
      line(name, `reeve ${reeve}, Serf ${serf}`);
      verify(reeve !== 'wrong', name);
    }),
  );
} finally {
  await stopAll();
  cleanUp();
}
if (failures() > 0) process.exitCode = 1;
