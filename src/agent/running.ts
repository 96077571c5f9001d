import { messageOf } from '../base/errors.ts';
import { listed } from '../base/format.ts';
import { type Mdns, startMdns } from '../discovery/mdns/mdns.ts';
import { AgentTags } from '../feature/agent-tags.ts';
import type { FeatureHost, StartupHost } from '../feature/host.ts';
import { LocalServices } from '../feature/local-services.ts';
import { HistoryRecorder } from '../history/recorder.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import type { Announcer } from '../log/output.ts';
import { dateOf } from '../platform/clock.ts';
import { Stores } from '../platform/stores.ts';
import { Topics } from '../platform/topics.ts';
import { ReachabilitySweep } from '../policy/reachability.ts';
import type { RpcBackend } from '../rpc/backend.ts';
import type { RpcServer } from '../rpc/server/server.ts';
import type { Cluster } from '../runtime/cluster.ts';
import { type Platform, systemPlatform } from '../runtime/platform.ts';
import { yieldToEventLoop } from '../system/time-slices.ts';
import { within } from '../system/timers.ts';
import type { AgentConfig } from './config/config.ts';
import { type Features, startFeatures } from './features.ts';
import type { AgentContext } from './process-host.ts';
import { handoverOf, inheritedState } from './restart/handover.ts';
import { holdPort } from './restart/hold-port.ts';
import type { PreparedRestart } from './restart/restart.ts';
import type { Takeover } from './restart/successor.ts';
import { agentBackend } from './rpc-backend.ts';
import { KEYRING_FILE, savedFile, TAGS_FILE } from './saved-files.ts';
import { startHttp } from './start-http.ts';
import {
  type ClusterHooks,
  readStartState,
  refuseConflicts,
  type StartState,
  startCluster,
} from './start-node.ts';
import { startRpc } from './start-rpc.ts';
import { lockStateDirectory } from './state-dir.ts';

type StartContext = Pick<AgentContext, 'processHost' | 'log' | 'metrics'> & {
  readonly ui: Announcer;
  /** Set if this process replaces another in a planned restart. */
  readonly takeover?: Takeover | undefined;
};

/**
 * How long a restart waits for renderers and persistent handlers to exit. The wait is short, because the extended duty
 * leases expire soon.
 */
const MAX_RESTART_STOP_MS = 1_500;
/** How long a stopping agent waits for its disk. */
const MAX_STOP_FLUSH_MS = 15_000;
/** A restart waits only briefly for the disk, because the next process receives everything that is not saved. */
const MAX_RESTART_FLUSH_MS = 250;

/** State that lasts from the beginning of startup until the agent exits. */
interface Lifecycle {
  config: AgentConfig;
  /** The configuration keys that changed since startup and take effect only after a restart. */
  needsRestart: readonly string[];
  readonly platform: Platform;
  isRestarting: boolean;
  readonly ended: Promise<number>;
  readonly end: (code: number) => void;
  /** Cleanup functions, registered in startup order and run in reverse. */
  readonly cleanups: (() => Promise<void> | void)[];
}

interface Parts extends Features {
  readonly backend: RpcBackend;
  readonly mdns: Mdns | undefined;
  readonly server: RpcServer;
  /** The settings at startup. */
  readonly started: AgentConfig;
}

/** A node together with its handlers, RPC server and files. */
export class RunningAgent {
  readonly #lifecycle: Lifecycle;
  readonly #parts: Parts;

  /**
   * Starts the node, handlers and RPC server, in Serf's order and with Serf's announcements (agent.md 10.1).
   *
   * @throws CodedError with the line to print; after such an error, nothing is left running
   */
  static async start(config: AgentConfig, context: StartContext): Promise<RunningAgent> {
    let end: (code: number) => void = () => undefined;
    const ended = new Promise<number>((resolve) => {
      end = resolve;
    });
    const lifecycle: Lifecycle = {
      config,
      platform: systemPlatform(),
      isRestarting: false,
      needsRestart: [],
      ended,
      end,
      cleanups: [],
    };
    try {
      return new RunningAgent(lifecycle, await startParts(lifecycle, context));
    } catch (error) {
      await cleanUp(lifecycle);
      throw error;
    }
  }

  private constructor(lifecycle: Lifecycle, parts: Parts) {
    this.#lifecycle = lifecycle;
    this.#parts = parts;
  }

  /** Resolves with the exit code when the agent stops for a reason other than a signal. */
  get ended(): Promise<number> {
    return this.#lifecycle.ended;
  }

  get config(): AgentConfig {
    return this.#lifecycle.config;
  }

  get cluster(): Cluster {
    return this.#parts.host.cluster;
  }

  /** True if this process replaced another in a planned restart. */
  get isRestarted(): boolean {
    return this.#parts.host.stores.isRestarted;
  }

  /** Resolves when the agent should stop for a planned restart. */
  get restartPrepared(): Promise<PreparedRestart> {
    return this.#parts.restart.prepared;
  }

  /** Joins the cluster and logs the same lines as Serf. Rejects if no member responded. */
  join(addresses: readonly string[], replay: boolean): Promise<number> {
    return this.#parts.backend.join(addresses, replay, false);
  }

  /** Returns the addresses of the agents in this cluster that multicast DNS has found. */
  mdnsPeers(): readonly string[] {
    return this.#parts.mdns?.discovered ?? [];
  }

  async leave(): Promise<void> {
    await this.#parts.mdns?.close();
    await this.#parts.backend.leave();
  }

  /** Stops the agent without a signal. */
  finish(code: number): void {
    this.#lifecycle.end(code);
  }

  metrics(): ReadonlyMap<string, string | number> {
    return new Map<string, string | number>([
      ...this.cluster.stats(),
      ...this.cluster.counters(),
      ...this.#parts.host.topics.counters.values,
      ...this.#parts.all.flatMap((feature) => [...(feature.counters?.() ?? [])]),
    ]);
  }

  /** Rejects with a CodedError if `apply` would fail. Changes nothing. */
  async check(config: AgentConfig): Promise<void> {
    refuseConflicts(config);
    this.#parts.host.tags.reconfigured(this.config.tags, config.tags);
    for (const feature of this.#parts.all) await feature.prepareReload?.(config);
  }

  /**
   * Applies the reloadable settings, which have already been validated. `needsRestart` lists the keys that changed but
   * are not applied. Rejects if the new tags could not be gossiped. In that case, all other settings have already been
   * applied.
   */
  async apply(config: AgentConfig, needsRestart: readonly string[]): Promise<void> {
    const { log, tags } = this.#parts.host;
    const changed = tags.reconfigured(this.config.tags, config.tags);
    this.#lifecycle.config = config;
    this.#lifecycle.needsRestart = needsRestart;
    log.setLevel(config.logLevel);
    // Start all reloads in the same tick, so that no event is handled with a mix of old and new settings.
    await Promise.all(this.#parts.all.map((feature) => feature.reload?.(config)));
    if (changed !== undefined) await tags.replace(changed);
  }

  /** Stops everything. A graceful stop lets handlers finish. Any other stop terminates handlers immediately. */
  async stop(graceful: boolean): Promise<void> {
    const { host, all, checks, runner, renderers, mdns } = this.#parts;
    // Hand over duties while other members can still receive the change of ownership.
    for (const feature of all) await feature.release?.();
    const ended = graceful ? undefined : this.stopHandlers();
    host.log.write('INFO', 'agent', 'requesting serf shutdown');
    await mdns?.close();
    await checks.stop();
    // Stop renderers first, so that they do not mistake the shutdown for a shrinking cluster.
    await renderers.stop(graceful);
    await host.cluster.shutdown();
    host.log.write('INFO', 'agent', 'shutdown complete');
    await (ended ?? runner.stop());
    await cleanUp(this.#lifecycle);
  }

  /** Stops without leaving the cluster or giving up duties, and passes the agent's state to the new process. */
  async handOver(restart: PreparedRestart): Promise<void> {
    const { host, all, checks, runner, renderers, mdns, server, started, dispatched } = this.#parts;
    restart.commit();
    this.#lifecycle.isRestarting = true;
    host.log.write('INFO', 'agent', 'Handing over to the new process');
    // Stop the slow components before stopping the node, so that the node keeps answering peers in the meantime.
    await Promise.all([mdns?.close(), checks.stop()]);
    await within(MAX_RESTART_STOP_MS, Promise.all([renderers.stop(true), runner.stop()]));
    await Promise.all([renderers.stop(false), runner.abort()]);
    // Close RPC before the state is saved, so that no change is acknowledged and then lost.
    await within(MAX_RESTART_STOP_MS, server.close());
    await host.cluster.shutdown();
    const releasePort = holdPort(started.bind);
    await dispatched;
    const final = Object.assign({}, ...all.map((feature) => feature.finalRestartState?.()));
    await cleanUp(this.#lifecycle);
    const handover = handoverOf(host, started, {
      ...restart,
      state: { ...final, ...host.stores.restartState() },
    });
    await restart.finish(handover, releasePort);
    // Let the RPC session send its reply to the restart request before the server closes.
    await yieldToEventLoop();
    await server.close();
  }

  /** Terminates running handlers, even while a graceful stop is waiting for them. */
  async stopHandlers(): Promise<void> {
    this.#parts.duties.stop();
    await this.#parts.runner.abort();
  }
}

/** Locks the state directory, and prepares the resources that features need before the node starts. */
async function prepareHost(
  lifecycle: Lifecycle,
  { processHost: { env }, log, metrics, takeover }: StartContext,
) {
  const { config, platform, cleanups } = lifecycle;
  const { clock, random } = platform;
  const now = (): Date => dateOf(clock);
  const { values } = config;
  const warn = (text: string): void => log.write('WARN', 'agent', text);
  if (values.state_dir !== '') {
    const lock = await lockStateDirectory(values.state_dir, warn);
    cleanups.push(() => lock.release());
  }
  const stores = new Stores({
    clock,
    disk: values.state_dir === '' ? undefined : platform.disk(values.state_dir),
    inherited: takeover?.handover.features,
    warn: (text) => warn(oneLine(text)),
  });
  cleanups.push(async () => {
    await stores.flush(lifecycle.isRestarting ? MAX_RESTART_FLUSH_MS : MAX_STOP_FLUSH_MS);
    const unsaved = stores.close();
    if (unsaved.length === 0 || lifecycle.isRestarting) return;
    warn(oneLine(`The latest changes to ${listed(unsaved)} are lost, because they could not be saved`));
  });
  const read = readStartState(config, (text) => log.write('INFO', 'agent', text));
  const state = takeover === undefined ? read : inheritedState(read, config, takeover.handover);
  log.write('INFO', 'agent', 'Serf agent starting');
  const history = new HistoryRecorder({ nodeName: config.nodeName, values, now, stores, warn });
  // The cleanup of the stores waits for the last write, with a time limit.
  cleanups.push(() => void history.stop());
  const tagsFile = savedFile(stores, values.tags_file, TAGS_FILE);
  const keyringFile = savedFile(stores, values.keyring_file, KEYRING_FILE);
  const tags = new AgentTags({
    tags: tagsFile?.inherited ?? state.tags,
    protocolVersion: values.protocol,
    save: tagsFile?.save,
    warn,
  });
  cleanups.push(() => tags.close());
  const current = { config: () => lifecycle.config, needsRestart: () => lifecycle.needsRestart };
  const startup: StartupHost = {
    nodeName: config.nodeName,
    clock,
    random,
    stores,
    env,
    now,
    log,
    metrics,
    history,
    tags,
    localServices: new LocalServices(tags),
    restartState: takeover?.handover.features,
    ...current,
  };
  return { startup, keyring: { keys: keyringFile?.inherited ?? state.keys, saveKeyring: keyringFile?.save } };
}

async function startNode(
  { config, platform, end, cleanups }: Lifecycle,
  startup: StartupHost,
  { keys, saveKeyring }: Pick<StartState, 'keys'> & Pick<ClusterHooks, 'saveKeyring'>,
  takeover: Takeover | undefined,
): Promise<FeatureHost> {
  const { log, metrics, history, tags } = startup;
  await takeover?.claimPort();
  const cluster = await startCluster(
    platform,
    config,
    { keys, tags: tags.current },
    {
      resume: takeover?.handover.node,
      saveKeyring,
      trace: log,
      metrics,
      onFinding: history.finding,
      // This node lost a name conflict. Exit with an error, so that the service manager restarts the agent for another
      // attempt.
      onEvict: () => end(1),
      onFatal: (error, input) => {
        const text = error instanceof Error ? (error.stack ?? error.message) : messageOf(error);
        log.write('ERR', 'agent', `internal error while handling ${input}: ${text}`);
        end(1);
      },
    },
  );
  cleanups.push(() => cluster.shutdown());
  const reachability = new ReachabilitySweep(
    (name, answered) => cluster.ping(name, answered),
    () => cluster.peerHealth().detours,
  );
  tags.publishTo((changed) => cluster.setTags(changed));
  startup.localServices.serveWith((document) => cluster.serviceReplica.setOwn(document));
  return {
    ...startup,
    cluster,
    direct: cluster.direct,
    topics: new Topics(cluster.direct),
    services: cluster.services,
    reachability,
  };
}

async function startParts(lifecycle: Lifecycle, start: StartContext): Promise<Parts> {
  const { config, end, cleanups } = lifecycle;
  start.ui.heading('Starting Serf agent...');
  const { startup, keyring } = await prepareHost(lifecycle, start);
  const features = await startFeatures(
    startup,
    () => startNode(lifecycle, startup, keyring, start.takeover),
    (cleanup) => cleanups.push(cleanup),
    start.processHost.processes,
  );
  const { host, operations } = features;
  const { cluster } = host;
  const context: AgentContext = { ...host, processHost: start.processHost };
  const servers: { readonly counters: ReadonlyMap<string, number> }[] = [];
  const counters = () =>
    new Map([
      ...cluster.counters(),
      ...host.topics.counters.values,
      ...features.dns.counters(),
      ...features.clusterSettings.counters(),
      ...servers.flatMap((one) => [...one.counters]),
    ]);
  const backend = agentBackend({ ...host, features, counters, onLeft: () => end(0) });
  const mdns = await startMdns(host, (found, replay) => backend.join(found, replay, false));
  if (mdns !== undefined) servers.push(mdns);
  cleanups.push(() => mdns?.close());
  const server = await startRpc(context, backend);
  servers.push(server);
  cleanups.push(() => server.close());
  start.ui.heading('Starting Serf agent RPC...');
  const http = startHttp(context, {
    operations,
    history: host.history.journal,
    nodeMetrics: () => ({
      members: cluster.members(),
      counters: counters(),
      stats: cluster.stats(),
      loads: cluster.loads(),
      jobCounts: host.history.jobCounters.list(),
      isDrained: features.drain.service.isDrained,
    }),
  });
  servers.push(http);
  cleanups.push(() => http.close());
  await features.dns.start();
  await features.renderers.start(config.renderers);
  return { ...features, backend, mdns, server, started: config };
}

async function cleanUp({ cleanups }: Lifecycle): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}
