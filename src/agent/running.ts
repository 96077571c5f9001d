import { messageOf } from '../base/errors.ts';
import { AgentChecks } from '../checks/feature.ts';
import type { AgentSettings } from '../config/settings.ts';
import { type Mdns, startMdns } from '../discovery/mdns/mdns.ts';
import { DutyManager } from '../duties/feature.ts';
import { AgentTags } from '../feature/agent-tags.ts';
import type { AgentContext } from '../feature/host.ts';
import { startHandlers } from '../handlers/feature.ts';
import { AgentHandlerOperations } from '../handlers/operations.ts';
import type { HandlerRunner } from '../handlers/runner.ts';
import { NetworkMonitor } from '../health/network-monitor.ts';
import { HistoryRecorder } from '../history/recorder.ts';
import type { Announcer } from '../log/output.ts';
import { maintenanceOf } from '../maintenance/feature.ts';
import type { Maintenance } from '../maintenance/maintenance.ts';
import { ReachabilitySweep } from '../policy/reachability.ts';
import { Renderers } from '../render/feature.ts';
import { type PreparedRenderer, prepareRenderer } from '../render/runner.ts';
import type { RpcBackend } from '../rpc/backend.ts';
import type { Cluster } from '../runtime/cluster.ts';
import { dispatchEvents } from './dispatch.ts';
import { agentBackend } from './parts/backend.ts';
import { agentOperations } from './parts/operations.ts';
import { startHttp } from './start-http.ts';
import { readStartState, refuseConflicts, startCluster } from './start-node.ts';
import { startRpc } from './start-rpc.ts';
import { lockStateDirectory } from './state-dir.ts';

/** What there is before the node starts. */
type StartContext = Pick<AgentContext, 'world' | 'log' | 'metrics'> & { readonly ui: Announcer };

/** What an agent has from the beginning of its start to its end. */
interface Lifecycle {
  /** As they are in force. */
  settings: AgentSettings;
  /** Keys that were changed since the start and have no effect before the next one. */
  needsRestart: readonly string[];
  readonly ended: Promise<number>;
  /** Ends the agent with this exit code. */
  readonly end: (code: number) => void;
  /** In the order of their start; ended in reverse. */
  readonly cleanups: (() => Promise<void> | void)[];
}

interface Served {
  readonly duties: DutyManager;
  readonly maintenance: Maintenance;
}

interface Parts extends Pick<Served, 'duties'> {
  readonly checks: AgentChecks;
  readonly context: AgentContext;
  readonly tags: AgentTags;
  readonly handlers: HandlerRunner;
  readonly renderers: Renderers;
  readonly backend: RpcBackend;
  readonly mdns: Mdns | undefined;
}

/** A node with everything around it: handlers, RPC, files. Made by `start`, ended by `stop`. */
export class RunningAgent {
  readonly #lifecycle: Lifecycle;
  readonly #parts: Parts;
  /** Templates read by the last `check`, for the `apply` that follows it. */
  #prepared: readonly PreparedRenderer[] = [];

  /**
   * Starts node, handlers and RPC, in Serf's order and with its announcements (agent.md 10.1).
   *
   * @throws CodedError with the line to print; nothing is left running then
   */
  static async start(settings: AgentSettings, context: StartContext): Promise<RunningAgent> {
    let end: (code: number) => void = () => undefined;
    const ended = new Promise<number>((resolve) => {
      end = resolve;
    });
    const lifecycle: Lifecycle = { settings, needsRestart: [], ended, end, cleanups: [] };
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

  /** Settles with the exit code when the agent ends without a signal. */
  get ended(): Promise<number> {
    return this.#lifecycle.ended;
  }

  get settings(): AgentSettings {
    return this.#lifecycle.settings;
  }

  get cluster(): Cluster {
    return this.#parts.context.cluster;
  }

  /** Joins with Serf's log lines; rejects when no member answered. */
  join(addresses: readonly string[], replay: boolean): Promise<number> {
    return this.#parts.backend.join(addresses, replay, false);
  }

  /** Addresses of this cluster's agents that multicast DNS has found. */
  mdnsPeers(): readonly string[] {
    return this.#parts.mdns?.discovered ?? [];
  }

  async leave(): Promise<void> {
    await this.#parts.mdns?.close();
    await this.#parts.backend.leave();
  }

  /** Ends the agent from outside a signal. */
  finish(code: number): void {
    this.#lifecycle.end(code);
  }

  /** Counters and statistics, for people. */
  metrics(): ReadonlyMap<string, string | number> {
    return new Map<string, string | number>([
      ...this.cluster.stats(),
      ...this.cluster.counters(),
      ...this.#parts.renderers.counters(),
    ]);
  }

  /** Rejects with a CodedError when `apply` would be refused, before anything has been changed. */
  async check(settings: AgentSettings): Promise<void> {
    refuseConflicts(settings);
    this.#parts.tags.reconfigured(this.settings.tags, settings.tags);
    this.#prepared = await Promise.all(settings.renderers.map(prepareRenderer));
  }

  /**
   * Puts the reloadable part of checked settings in force; `needsRestart` are the changed keys that wait. Rejects when the new
   * tags could not be gossiped; everything else has been applied then.
   */
  async apply(settings: AgentSettings, needsRestart: readonly string[]): Promise<void> {
    const { context, tags, duties, checks, handlers, renderers } = this.#parts;
    const changed = tags.reconfigured(this.settings.tags, settings.tags);
    this.#lifecycle.settings = settings;
    this.#lifecycle.needsRestart = needsRestart;
    context.log.setLevel(settings.logLevel);
    handlers.replace(settings.handlers, settings.supervised);
    duties.configure(settings);
    checks.replace(settings);
    await renderers.replace(this.#prepared);
    if (changed !== undefined) await tags.replace(changed);
  }

  /** Stops everything. Gracefully, handlers may finish first; otherwise they are ended at once. */
  async stop(graceful: boolean): Promise<void> {
    const { context, duties, checks, handlers, renderers, mdns } = this.#parts;
    // While the others can still hear who owns what.
    await duties.release();
    const ended = graceful ? undefined : this.stopHandlers();
    context.log.write('INFO', 'agent', 'requesting serf shutdown');
    await mdns?.close();
    await checks.stop();
    // First, so that a cluster that goes away is not mistaken for one that shrinks.
    await renderers.stop(graceful);
    await context.cluster.shutdown();
    context.log.write('INFO', 'agent', 'shutdown complete');
    await (ended ?? handlers.stop());
    await cleanUp(this.#lifecycle);
  }

  /** Ends the handlers that run, also while a graceful stop waits for them. */
  async stopHandlers(): Promise<void> {
    this.#parts.duties.abandon();
    await this.#parts.handlers.abort();
  }
}

/** The node, and what it says of itself. */
async function startNode(
  lifecycle: Lifecycle,
  { world, log, metrics, ui }: StartContext,
): Promise<Pick<Parts, 'context' | 'tags' | 'checks'> & Served> {
  const { settings, end, cleanups } = lifecycle;
  const { values } = settings.config;
  ui.heading('Starting Serf agent...');
  if (values.state_dir !== '') {
    const lock = await lockStateDirectory(values.state_dir, (text) => log.write('WARN', 'agent', text));
    cleanups.push(() => lock.release());
  }
  const state = readStartState(settings, (text) => log.write('INFO', 'agent', text));
  log.write('INFO', 'agent', 'Serf agent starting');
  const warn = (text: string): void => log.write('WARN', 'agent', text);
  const history = new HistoryRecorder({ settings, now: world.now, warn });
  cleanups.push(() => history.stop());
  const { protocol: protocolVersion, tags_file: file } = values;
  const tags = new AgentTags({ tags: state.tags, protocolVersion, file, warn });
  cleanups.push(() => tags.close());
  const maintenance = maintenanceOf(settings, { world, log, history }, tags);
  const duties = new DutyManager(settings, { world, log, history }, tags);
  const checks = new AgentChecks(settings, { world, log, history }, tags);
  cleanups.push(
    () => maintenance.close(),
    () => duties.abandon(),
    () => checks.stop(),
  );
  const cluster = await startCluster(
    settings,
    { ...state, tags: tags.current },
    {
      trace: log,
      metrics,
      onFinding: history.finding,
      // A failure, so that a service manager starts it again: the name may be free by then.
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
  const inForce = (): AgentSettings => lifecycle.settings;
  const context: AgentContext = { world, log, metrics, cluster, reachability, history, settings: inForce };
  tags.publishTo((changed) => cluster.setTags(changed));
  return { context, tags, maintenance, duties, checks };
}

async function startParts(lifecycle: Lifecycle, start: StartContext): Promise<Parts> {
  const { settings, end, cleanups } = lifecycle;
  const { context, tags, maintenance, duties, checks } = await startNode(lifecycle, start);
  const handlers = startHandlers(context);
  cleanups.push(() => handlers.abort());
  const renderers = new Renderers(context, handlers.history);
  cleanups.push(() => renderers.stop(false));
  void dispatchEvents(context, { handlers, renderers, maintenance, duties });
  duties.begin({ context, handlers });
  checks.start(handlers);
  const network = new NetworkMonitor(context);
  network.start();
  /** Servers that count what they drop, once they run. */
  const servers: { readonly counters: ReadonlyMap<string, number> }[] = [];
  const serverCounters = () => new Map(servers.flatMap(({ counters }) => [...counters]));
  const supervision = new AgentHandlerOperations({ ...context, runner: handlers, renderers });
  const operations = agentOperations({
    ...context,
    network,
    tags,
    maintenance,
    duties,
    checks: () => checks.list(),
    needsRestart: () => lifecycle.needsRestart,
    renderers,
    supervision,
  });
  const backend = agentBackend({
    ...context,
    network,
    tags,
    duties,
    renderers,
    operations,
    rpcCounters: serverCounters,
    onLeft: () => end(0),
  });
  const mdns = await startMdns(context, (found, replay) => backend.join(found, replay, false));
  if (mdns !== undefined) servers.push(mdns);
  cleanups.push(() => mdns?.close());
  const server = await startRpc(context, backend);
  servers.push(server);
  cleanups.push(() => server.close());
  start.ui.heading('Starting Serf agent RPC...');
  const http = startHttp(context, {
    operations,
    history: context.history.journal,
    nodeMetrics: () => ({
      members: context.cluster.members(),
      counters: new Map([...context.cluster.counters(), ...serverCounters()]),
      stats: context.cluster.stats(),
      loads: context.cluster.loads(),
    }),
  });
  servers.push(http);
  cleanups.push(() => http.close());
  await renderers.start(settings.renderers);
  return { context, tags, duties, checks, handlers, renderers, backend, mdns };
}

async function cleanUp({ cleanups }: Lifecycle): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}
