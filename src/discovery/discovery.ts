import type { AgentSettings } from '../config/settings.ts';
import { SECRET_NAMES } from '../config/table/table.ts';
import type { AgentLog } from '../log/logging.ts';
import type { Cluster } from '../runtime/cluster.ts';
import { systemRandom } from '../runtime/system.ts';
import type { Environment } from '../system/programs.ts';
import {
  ABSENT_INTERVAL_MS,
  ABSENT_RETRIERS,
  ANCHOR_INTERVAL_MS,
  INITIAL_BACKOFF_MS,
  rejoinLoop,
  retryJoin,
  type Schedule,
} from './retry-join.ts';
import { expandSources, isSource } from './sources.ts';

/**
 * How an agent finds its cluster, and finds it again. There is one list of places to try: configured addresses, what
 * configured sources (files, commands, SRV records) name now, and who was heard by multicast DNS.
 */

const chance = systemRandom();

/** The agent that discovery joins to a cluster. */
interface JoiningAgent {
  readonly cluster: Cluster;
  readonly settings: AgentSettings;
  join(addresses: readonly string[], replay: boolean): Promise<number>;
  mdnsPeers(): readonly string[];
  finish(code: number): void;
}

export interface DiscoveryContext {
  readonly processHost: {
    readonly env: Environment;
    readonly sleep: (ms: number, until: AbortSignal) => Promise<void>;
  };
  readonly log: AgentLog;
  /** Ends the search with the run. */
  readonly until: AbortSignal;
}

/**
 * The addresses that configured join entries stand for now, and those `discovered` besides.
 *
 * @throws CodedError `ERR_JOIN_SOURCE` when sources were asked and none gave an address
 */
export async function joinAddresses(
  entries: readonly string[],
  { processHost, log, until }: DiscoveryContext,
  discovered: readonly string[] = [],
): Promise<readonly string[]> {
  const { addresses, problems } = await expandSources(entries, {
    discovered,
    env: withoutSecrets(processHost.env),
    signal: until,
  });
  for (const problem of problems) log.write('WARN', 'agent', problem);
  return addresses;
}

/** Starts every search the configuration asks for; none of them ends before the run does. */
export function startDiscovery(agent: JoiningAgent, context: DiscoveryContext): void {
  void joinAndStayJoined(agent, context);
  const { cluster, settings } = agent;
  const { anchors } = settings.config.values;
  if (anchors.length === 0) return;
  // Anchors are wanted always, at a steady pace.
  void rejoinLoop({
    ...schedule(context, ANCHOR_INTERVAL_MS, ANCHOR_INTERVAL_MS),
    what: 'anchors',
    wanted: () => cluster.state === 'alive',
    reach: async () => cluster.reach(await joinAddresses(anchors, context)),
  });
}

/**
 * `retry_join` until a member answers; from then on every known place is tried whenever the agent is alone. Some members
 * of a cluster also look for configured addresses where no member is: one that was restarted there may know only itself.
 */
async function joinAndStayJoined(agent: JoiningAgent, context: DiscoveryContext): Promise<void> {
  const { cluster, settings } = agent;
  const { values } = settings.config;
  const live = (): number => cluster.peerHealth().live;
  const isAlone = (): boolean => live() <= 1;
  const isStaying = (): boolean => cluster.state === 'alive';
  const {
    start_join: atStart,
    retry_join: later,
    retry_interval: intervalMs,
    replay_on_join: replay,
  } = values;
  if (later.length > 0) {
    // Plain addresses are tried at the pace Serf has; sources may have news at any moment.
    const pace = later.some(isSource)
      ? schedule(context, INITIAL_BACKOFF_MS, intervalMs)
      : { ...schedule(context, intervalMs, intervalMs), random: () => 1 };
    const outcome = await retryJoin({
      ...pace,
      maxAttempts: values.retry_max_attempts,
      replay,
      join: async () => agent.join(await joinAddresses(later, context), replay),
      isAlone,
    });
    if (outcome === 'gave-up') agent.finish(1);
    if (outcome !== 'joined') return;
  }
  const entries = [...new Set([...atStart, ...later])];
  if (entries.length === 0 && values.discover === '') return;
  void rejoinLoop({
    ...schedule(context, ABSENT_INTERVAL_MS, ABSENT_INTERVAL_MS),
    what: 'configured members',
    isQuiet: true,
    wanted: () => isStaying() && !isAlone() && chance.float() * live() < ABSENT_RETRIERS,
    reach: async () => cluster.reach(await joinAddresses(entries, context)),
  });
  await rejoinLoop({
    ...schedule(context, INITIAL_BACKOFF_MS, intervalMs),
    what: 'members',
    wanted: () => isStaying() && isAlone(),
    reach: async () => cluster.reach(await joinAddresses(entries, context, agent.mdnsPeers())),
  });
}

function schedule({ processHost, log, until }: DiscoveryContext, firstMs: number, capMs: number): Schedule {
  return {
    firstMs,
    capMs,
    random: () => chance.float(),
    sleep: (ms) => processHost.sleep(ms, until),
    log: (level, text) => log.write(level, 'agent', text),
    signal: until,
  };
}

/** The agent's environment as commands may see it. */
function withoutSecrets(env: Environment): Environment {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !SECRET_NAMES.includes(name)));
}
