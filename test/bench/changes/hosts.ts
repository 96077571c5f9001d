import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { AGENT } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { type Crowd, crowdName, openCrowd, type ReeveMembers } from '../fake-members.ts';
import { type Agent, BINARY, startAgent, statuses, stopAll, timeUntil } from '../fleet.ts';
import { runIsolated } from '../isolated.ts';

/** Configured hosts in one cluster of fake members. */

const HOSTS_SCRIPT = join(import.meta.dirname, '../../../handlers-examples/scripts/hosts.sh');
const HANDLERS = { note: { run: 'cat >/dev/null' } };
const MAX_START_MS = 120_000;

export const OWN_BUILD = BINARY ?? AGENT;

export interface Host extends Agent {
  readonly program: string;
  /** The configuration directory. */
  readonly folder: string;
  /** The content of a recipe's file. */
  read(recipe: string): string;
}

interface Setup {
  readonly size: number;
  /** The executables by node name. The node `serf` runs `hosts.sh` instead of recipes. */
  readonly programs: Readonly<Record<string, string | undefined>>;
  /** The options of `recipe add`, by recipe. */
  readonly recipes: Readonly<Record<string, readonly string[]>>;
  /** Further configuration for the reeve agent at an address. */
  readonly configOf?: (ip: string) => object;
  readonly members?: ReeveMembers;
}

/** The fake members listen on every address, so the benchmark moves into a network namespace. */
export async function isolated(program: string, main: () => Promise<void>): Promise<void> {
  if (Object.keys(networkInterfaces()).join() === 'lo') await main();
  else runIsolated(new URL(program));
}

function configure(folder: string, program: string, recipes: Setup['recipes'], config = {}): string[] {
  writeFileSync(join(folder, 'agent.json'), JSON.stringify(config));
  writeFileSync(join(folder, 'note.json'), JSON.stringify({ handlers: HANDLERS }));
  const directory = `-config-dir=${folder}`;
  for (const [recipe, options] of Object.entries(recipes)) {
    const target = `-target=${folder}/etc/${recipe}`;
    execFileSync(program, ['recipe', 'add', recipe, directory, '-systemd=false', target, ...options], {
      stdio: 'pipe',
    });
  }
  return [directory, `-state-dir=${folder}/state`];
}

export async function withHosts(
  { size, programs, recipes, configOf, members }: Setup,
  work: (hosts: readonly Host[], crowd: Crowd) => Promise<void>,
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'reeve-changes-'));
  const crowd = await openCrowd(17_946, members);
  const hosts: Host[] = [];
  try {
    for (const [name, program] of Object.entries(programs)) {
      if (program === undefined) continue;
      const folder = join(root, name);
      mkdirSync(join(folder, 'etc'), { recursive: true });
      for (const recipe of Object.keys(recipes)) writeFileSync(join(folder, 'etc', recipe), '');
      const ip = `127.0.1.${hosts.length + 1}`;
      const kind = name === 'serf' ? 'serf' : 'reeve';
      const args =
        kind === 'serf'
          ? [
              `-snapshot=${folder}/snapshot`,
              `-event-handler=*=HOSTS_FILE=${folder}/etc/hosts ${HOSTS_SCRIPT}`,
            ]
          : configure(folder, program, recipes, configOf?.(ip));
      const joins = hosts.map((host) => `-join=${host.ip}`);
      const agent = startAgent(kind, name, ip, [...args, ...joins], [], {
        [kind]: program,
      });
      hosts.push({
        ...agent,
        program,
        folder,
        read: (recipe) => readFileSync(join(folder, 'etc', recipe), 'utf8'),
      });
      await timeUntil(
        `${name} joins`,
        async () => (await statuses(agent)).size === hosts.length,
        MAX_START_MS,
      );
    }
    for (const { ip } of hosts) await crowd.join(ip, size);
    const isListed = () => hosts.every((host) => host.read('hosts').includes(crowdName(size - 1)));
    await timeUntil('every file lists the members', isListed, MAX_START_MS);
    await work(hosts, crowd);
  } finally {
    await stopAll();
    crowd.close();
    removeFolder(root);
  }
}
