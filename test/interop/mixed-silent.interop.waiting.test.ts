import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe, expect, it } from 'vitest';
import { type Kind, reeveCommand, runProgram, startProgram, stopAll } from '../support/agents.ts';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../support/host/network.ts';
import { describeWithSerf, SERF_BIN } from '../support/interop.ts';
import { until } from '../support/until.ts';

/** Tests temporarily and permanently unresponsive hosts in a mixed cluster. Each host has its own network namespace. */

const SERFS = ['s1', 's2', 's3', 's4'];
const OURS = ['r1', 'r2', 'r3', 'r4'];
const HOSTS = [...SERFS, ...OURS];
/** Serf detects a failure in five to eight seconds, and takes longer on a busy host. */
const FAILED_MS = 30_000;
/** Within this time, a push/pull delivers any updates that gossip missed. */
const ANTI_ENTROPY_MS = 75_000;

/** The warnings that Serf logs about paused, disconnected or dead members, even in a cluster without reeve agents. */
const EXPECTED =
  /This agent was stalled|Refuting a suspect message|Was able to connect to [sr]4 but other probes failed|(Failed fallback (TCP )?ping|Push\/Pull with \S+ failed|Failed to send \S+).*(timeout|no route to host|refused|reset)/;

let net: HostNetwork | undefined;
afterAll(async () => {
  await stopAll();
  net?.close();
});

interface Host {
  readonly name: string;
  readonly kind: Kind;
  readonly logs: () => string;
  readonly kill: (signal: NodeJS.Signals) => void;
}

/** Starts an agent in its host's namespace. The test reads events from the log, because it cannot connect from outside. */
function start(at: HostNetwork, name: string): Host {
  const kind = SERFS.includes(name) ? 'serf' : 'reeve';
  const ip = at.address(name);
  const command = kind === 'serf' ? [SERF_BIN ?? 'serf', 'agent'] : [...reeveCommand(), 'run'];
  const flags = [`-node=${name}`, `-bind=${ip}`, `-rpc-addr=${ip}:7373`, '-profile=lan', '-log-level=debug'];
  const joins = name === 's1' ? [] : [`-retry-join=${at.address('s1')}`, '-retry-interval=1s'];
  const child = startProgram([...command, ...flags, ...joins], { within: at.enter(name) });
  return { name, kind, logs: child.output, kill: (signal) => void child.kill(signal) };
}

const told = ({ logs }: Host, event: string, name: string): boolean =>
  logs().includes(`EventMember${event}: ${name} `);

/** Returns an `OBSERVER: MEMBER` entry for each reported failure. */
const failures = (hosts: readonly Host[]): string[] =>
  hosts.flatMap((host) =>
    HOSTS.filter((name) => told(host, 'Failed', name)).map((name) => `${host.name}: ${name}`),
  );

const describeWithNamespaces = NO_NAMESPACES === undefined ? describeWithSerf : describe.skip;
if (NO_NAMESPACES !== undefined) console.warn(`Skipped: silent hosts, for no namespaces: ${NO_NAMESPACES}`);

describeWithNamespaces('unresponsive hosts in a cluster of Serf and reeve agents', () => {
  it('are not declared failed after a short outage, and are declared failed by all members when dead', async () => {
    const at = await namespaceNetwork(HOSTS);
    net = at;
    // The seed starts first, because Serf logs a warning if it tries to join before the seed is listening.
    const seed = start(at, 's1');
    await until('the seed to listen', () => told(seed, 'Join', 's1'), 60_000);
    const hosts = new Map(HOSTS.map((name) => [name, name === 's1' ? seed : start(at, name)]));
    const all = [...hosts.values()];
    const of = (name: string): Host => hosts.get(name) as Host;
    await until(
      'all to see all',
      () => all.every((host) => HOSTS.every((name) => told(host, 'Join', name))),
      ANTI_ENTROPY_MS,
    );
    const serf = (name: string, command: string, ...args: string[]) =>
      runProgram([
        ...at.enter(name),
        SERF_BIN ?? 'serf',
        command,
        `-rpc-addr=${at.address(name)}:7373`,
        ...args,
      ]);
    // At a query's deadline, a Serf agent may stream empty acks. Serf's own command exits at the first one, and the agent
    // then logs a broken pipe. reeve's command reads the stream to its end.
    const reachesAll = (name: string) => {
      const command = [
        ...at.enter(name),
        ...reeveCommand(),
        'reachability',
        `-rpc-addr=${at.address(name)}:7373`,
      ];
      return until(`${name} to reach all members`, async () => (await runProgram(command)).code === 0);
    };
    let rounds = 0;
    /** A tag update raises the incarnation, so a member that has applied it holds no earlier suspicion. */
    const suspicionsOver = async (): Promise<void> => {
      await reachesAll('s4');
      rounds += 1;
      for (const name of ['s4', 'r4']) await serf(name, 'tags', '-set', `round=${rounds}`);
      for (const { name } of all) {
        await until(
          `the new tags at ${name}`,
          async () => {
            const { stdout } = await serf(name, 'members', '-status=alive', `-tag=round=${rounds}`);
            return stdout.trim().split('\n').length === 2;
          },
          ANTI_ENTROPY_MS,
        );
      }
    };
    await reachesAll('s1');

    // Each sleep sets how long the hosts are unresponsive.
    for (const ms of [2_000, 4_000]) {
      // The host of a stopped process still accepts connections.
      for (const name of ['s4', 'r4']) of(name).kill('SIGSTOP');
      await sleep(ms);
      for (const name of ['s4', 'r4']) of(name).kill('SIGCONT');
      await suspicionsOver();
      expect([ms, ...failures(all)]).toEqual([ms]);
    }
    for (const name of ['s4', 'r4']) at.link(name, false);
    await sleep(2_000);
    for (const name of ['s4', 'r4']) at.link(name, true);
    await suspicionsOver();
    expect(failures(all)).toEqual([]);

    const dead: string[] = [];
    const die = async (name: string, how: () => void): Promise<void> => {
      how();
      dead.push(name);
      const rest = all.filter((host) => !dead.includes(host.name));
      await until(`${name} to fail`, () => rest.every((host) => told(host, 'Failed', name)), FAILED_MS);
      expect(failures(rest).sort()).toEqual(
        rest.flatMap((host) => dead.map((one) => `${host.name}: ${one}`)).sort(),
      );
    };
    await die('r4', () => at.link('r4', false));
    await die('s4', () => at.link('s4', false));
    await die('r3', () => of('r3').kill('SIGKILL'));

    // Serf must log only the warnings that Serf peers would also cause: unreachable members and refuted suspicions.
    for (const host of SERFS.slice(0, 3).map(of)) {
      const complaints = host
        .logs()
        .split('\n')
        .filter((line) => /\[(WARN|ERR)\]/.test(line) && !EXPECTED.test(line));
      expect([host.name, ...complaints]).toEqual([host.name]);
    }
  }, 180_000);
});
