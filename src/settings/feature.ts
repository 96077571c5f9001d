import type { HealthProblem } from '../api/health.ts';
import type { OperationHandlers, RequestOf } from '../api/operations.ts';
import {
  DEFAULT_SETTING_TIMEOUT_MS,
  MAX_SETTING_TIMEOUT_MS,
  MAX_SETTINGS,
  MAX_SETTINGS_BYTES,
  type SettingChange,
  type SettingList,
  type SettingsSource,
  type SettingValues,
} from '../api/settings.ts';
import type { CodedError } from '../base/errors.ts';
import type { Millis } from '../base/machine.ts';
import type { Feature } from '../feature/feature.ts';
import type { FeatureHost } from '../feature/host.ts';
import { systemClock, systemRandom } from '../runtime/system.ts';
import { startTimer, type Timer, within } from '../system/timers.ts';
import type { Confirmations } from './core/confirmation.ts';
import { totalSize } from './core/copy.ts';
import { SETTINGS_TOPIC, savedCopyOf, savedJson } from './core/messages.ts';
import type { CopyChange } from './core/replica.ts';
import { SettingsNode, type SettingsParts } from './core/settings-node.ts';
import { changedKeys, countMembers, keysText, lossWarnings, settingRecords } from './report.ts';
import { SettingsStore } from './store.ts';

const REQUEST_TIMEOUT_MS: Millis = 5_000;

/** The maximum time for which a command waits until a newly started agent has fetched the settings. */
const MAX_COMMAND_WAIT_MS: Millis = 3_000;

/**
 * In a cluster whose members do not all run the same software, state handlers wait this long for other members to offer
 * their settings. The wait is needed because this agent may have joined through a member that runs Serf or an older
 * release, and such a member cannot announce settings.
 */
const GREETING_WAIT_MS: Millis = 1_000;

/** Connects the settings protocol to the direct channel, the state directory, the API, the handlers and the renderers. */
export class ClusterSettings implements Feature, SettingsSource {
  readonly operations = {
    settings: () => this.#list(),
    'setting-set': (request) => this.#write(request, request.value),
    'setting-delete': (request) => this.#write(request, undefined),
  } satisfies Partial<OperationHandlers>;
  readonly #host: FeatureHost;
  readonly #store: SettingsStore;
  readonly #node: SettingsNode;
  readonly #listeners = new Set<() => void>();
  #values: SettingValues | undefined;
  #timer: Timer | undefined;
  #greetingsEndAt: Millis | undefined;
  #isStopped = false;

  constructor(host: FeatureHost) {
    const { cluster, direct, log, restartState } = host;
    this.#host = host;
    const directory = host.config().values.state_dir;
    this.#store = new SettingsStore(directory, (text) => log.write('WARN', 'agent', text));
    const inherited = savedCopyOf(restartState?.['settings']);
    // The previous process may have had no state directory.
    if (inherited !== undefined) this.#store.save(inherited);
    const node = new SettingsNode(this.#parts(), inherited ?? this.#store.load());
    this.#node = node;
    direct.onRequest(SETTINGS_TOPIC, (_from, request) => this.#run((now) => node.answer(now, request)));
    cluster.attachSettings({
      announcement: () => node.announcement,
      announced: (text) => this.#run((now) => node.announced(now, text)),
      memberChanged: (name) => this.#run((now) => node.memberChanged(now, name)),
    });
    this.#schedule();
  }

  get values(): SettingValues {
    this.#values ??= new Map(this.#node.replica.copy.live.map(({ key, value = '' }) => [key, value]));
    return this.#values;
  }

  isAwaited(isRequired: boolean): boolean {
    const node = this.#node;
    if (isRequired || !node.replica.copy.isEmpty) this.#run((now) => node.lookUp(now));
    return node.lookup === 'running' || (node.lookup === 'idle' && this.#awaitsGreeting());
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  problems(): readonly HealthProblem[] {
    return this.#troubles().map((trouble) => ({ what: 'settings', severity: 'warning', ...trouble }));
  }

  counters(): ReadonlyMap<string, number> {
    return this.#node.counters.values;
  }

  /** Passes this member's copy of the settings to the next process, because the agent may have no state directory. */
  finalRestartState() {
    const { replica } = this.#node;
    return replica.copy.isEmpty ? {} : { settings: savedJson(replica) };
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  #parts(): SettingsParts {
    const { cluster, direct } = this.#host;
    const { directory } = cluster;
    const random = systemRandom();
    return {
      self: cluster.localMember().name,
      random,
      peers: () => directory.reevePeers(),
      isPeer: (name) => directory.isReevePeer(name),
      anyPeer: () => directory.anyReevePeer(random),
      memberCount: () => directory.size,
      request: (member, payload, settled) =>
        void direct
          .request(member, SETTINGS_TOPIC, payload, { timeoutMs: REQUEST_TIMEOUT_MS })
          .catch((error: CodedError) => error)
          .then((reply) => {
            if (!this.#isStopped && cluster.state !== 'shutdown') this.#run((now) => settled(now, reply));
          }),
      save: (saved) => this.#store.save(saved),
      changed: (change) => this.#changed(change),
      lookupFinished: () => this.#notify(),
    };
  }

  #run<T>(input: (now: Millis) => T): T {
    try {
      return input(systemClock());
    } finally {
      this.#schedule();
    }
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    if (this.#isStopped) return;
    this.#node.tick(systemClock());
    const waitMs = this.#node.nextDeadline() - systemClock();
    if (!Number.isFinite(waitMs)) return;
    const wake = (): void => {
      if (this.#store.failure !== undefined) this.#store.save(this.#node.replica);
      this.#schedule();
    };
    this.#timer = startTimer(wake, Math.max(waitMs, 1)).unref();
  }

  /** Calls the listeners after the protocol has handled its current input. */
  #notify(): void {
    queueMicrotask(() => {
      for (const listener of this.#isStopped ? [] : this.#listeners) listener();
    });
  }

  #awaitsGreeting(): boolean {
    const { cluster } = this.#host;
    if (this.#greetingsEndAt === undefined) {
      if (cluster.directory.reevePeers().length === 0) return false;
      const alive = cluster.members().filter(({ status }) => status === 'alive');
      const isMixed = new Set(alive.map(({ agent }) => agent)).size > 1;
      this.#greetingsEndAt = isMixed ? systemClock() + GREETING_WAIT_MS : 0;
    }
    return systemClock() < this.#greetingsEndAt;
  }

  #changed(change: CopyChange): void {
    const { log, history } = this.#host;
    for (const text of lossWarnings(change)) log.write('WARN', 'agent', text);
    if (change.evicted.length > 0) this.#node.counters.add('drop:settings-limit', change.evicted.length);
    const keys = changedKeys(change);
    if (keys.length === 0) return;
    this.#values = undefined;
    log.write('INFO', 'agent', `Cluster settings changed: ${keysText(keys)}`);
    for (const { key, entry } of keys) {
      const by = entry === undefined ? 'another member' : `${entry.by} at ${entry.node}`;
      history.setting({ key, deleted: entry?.value === undefined, by });
    }
    this.#notify();
  }

  /** Waits for the first lookup, so that a command does not act on a copy of the settings that is about to be replaced. */
  async #catchUp(): Promise<void> {
    this.#run((now) => this.#node.lookUp(now));
    if (this.#node.lookup !== 'running') return;
    let unsubscribe = (): void => {};
    const finished = new Promise<void>((resolve) => {
      unsubscribe = this.onChange(() => {
        if (this.#node.lookup === 'done') resolve();
      });
    });
    await within(MAX_COMMAND_WAIT_MS, finished);
    unsubscribe();
  }

  async #list(): Promise<SettingList> {
    // The web UI and the metrics also list the settings. Listing must not cause traffic in a cluster without settings.
    if (this.#node.lookup === 'running') await this.#catchUp();
    const { copy } = this.#node.replica;
    return {
      node: this.#host.cluster.localMember().name,
      settings: settingRecords(copy),
      bytes: totalSize(copy.live),
      warnings: this.#warnings(),
    };
  }

  async #write(request: RequestOf<'setting-delete'>, value: string | undefined): Promise<SettingChange> {
    const { key, by } = request;
    const { cluster, now: date } = this.#host;
    const timeoutMs = Math.min(request.timeoutMs || DEFAULT_SETTING_TIMEOUT_MS, MAX_SETTING_TIMEOUT_MS);
    await this.#catchUp();
    const confirmations = await new Promise<Confirmations>((resolve) => {
      this.#run((now) => this.#node.write(now, { key, value, by, at: date().getTime() }, timeoutMs, resolve));
    });
    return {
      key,
      ...(value !== undefined && { value }),
      ...countMembers(cluster.members(), confirmations),
      warnings: this.#warnings(),
    };
  }

  #warnings(): readonly string[] {
    const warnings = this.#troubles().map(({ text, next }) => `${text}; ${next}`);
    if (this.#node.lookup === 'running')
      warnings.push('this agent has not yet compared its settings with the settings of the cluster');
    if (!this.#store.hasDirectory && !this.#node.replica.copy.isEmpty) {
      warnings.push(
        "this agent has no state directory and keeps the settings only in memory; if no agent has a state directory and all agents stop at the same time, the settings are lost; set 'state_dir'",
      );
    }
    return warnings;
  }

  #troubles(): readonly Pick<HealthProblem, 'text' | 'next'>[] {
    const { live } = this.#node.replica.copy;
    const bytes = totalSize(live);
    const { failure } = this.#store;
    return [
      failure !== undefined && {
        text: failure,
        next: 'check the free space and the permissions of the state directory',
      },
      (live.length > MAX_SETTINGS || bytes > MAX_SETTINGS_BYTES) && {
        text: `concurrent changes have enlarged the cluster settings to ${live.length} keys and ${bytes} bytes, but the limits are ${MAX_SETTINGS} keys and ${MAX_SETTINGS_BYTES} bytes`,
        next: "delete keys with 'reeve setting delete'",
      },
      this.#node.isCopyMissing &&
        this.#node.lookup === 'done' && {
          text: 'other members have cluster settings, but this agent has not been able to fetch the settings',
          next: 'check that this host can open TCP connections to the gossip port of other members',
        },
    ].filter((trouble) => trouble !== false);
  }
}
