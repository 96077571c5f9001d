import type { Adapters } from '../../../../src/agent/start/system-adapters.ts';
import type { SettingChange } from '../../../../src/api/settings.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import type { FeatureHost } from '../../../../src/feature-api/feature-host.ts';
import { Copy } from '../../../../src/features/settings/core/copy.ts';
import { RETENTION_MS } from '../../../../src/features/settings/core/replica.ts';
import { ClusterSettings } from '../../../../src/features/settings/feature.ts';
import type { Agent } from '../agent.ts';
import type { FaultName } from '../faults.ts';
import type { Host } from '../host.ts';
import { attempt } from '../ledger.ts';
import { pick, type Stage } from '../stage.ts';
import type { Action, Workload } from '../workload.ts';
import { Monitor } from './monitor.ts';

const KEYS = ['a', 'b', 'c', 'd', 'e'];

export interface SettingsOptions {
  readonly retentionMs?: Millis;
  /** If true, agents ignore announcements, as if each had joined through a Serf agent. */
  readonly hidesAnnouncements?: boolean;
}

/** Sets and deletes cluster settings, and passes every change of a copy to the monitor. */
export class SettingsWorkload implements Workload {
  readonly commands: Readonly<Record<string, Action>> = {
    'setting set or delete': (host) => this.writeAny(host),
    'concurrent settings': ({ stage }) => {
      const key = pick(stage.random, KEYS);
      for (const host of stage.hosts) if (stage.random.below(2) === 0) this.writeAny(host, key);
    },
  };
  readonly monitor: Monitor;
  readonly #stage: Stage;
  readonly #options: SettingsOptions;
  #commands = 0;

  constructor(stage: Stage, options: SettingsOptions = {}) {
    this.#stage = stage;
    this.#options = options;
    this.monitor = new Monitor(stage, options.retentionMs ?? RETENTION_MS);
  }

  writeAny(host: Host, key = pick(this.#stage.random, KEYS)): void {
    this.write(host, key, this.#stage.random.below(3) === 0 ? undefined : 'v');
  }

  /** Sets the key to a unique value that ends with `text`, or deletes the key. */
  write(host: Host, key: string, text: string | undefined): void {
    if (!host.isAwake) return;
    if (this.#commands === 0) this.#checkSilence();
    this.#commands += 1;
    const request = { key, by: 'operator', timeoutMs: 0 };
    const reply =
      text === undefined
        ? host.call('setting-delete', request)
        : host.call('setting-set', { ...request, value: `${this.#commands}${text}` });
    const cluster = host.agent?.running?.cluster;
    const replied = (change: SettingChange): void => {
      const listed =
        cluster?.members().filter(({ status }) => status === 'alive' || status === 'failed') ?? [];
      const counted = listed.filter(({ name }) => !change.missing.some(({ node }) => node === name));
      const isUnsavedHere = change.warnings.some((warning) =>
        warning.includes('not saved yet on this member'),
      );
      if (change.warnings.some((warning) => warning.includes('not saved yet')))
        this.#stage.count('setting that is not saved yet');
      for (const other of counted.flatMap(({ name }) => this.#stage.host(name) ?? []))
        if (other !== host || !isUnsavedHere) this.monitor.confirmed(other, change);
    };
    attempt(reply, replied, /^ERR_SETTING_(?:UNKNOWN|LIMIT)$/);
  }

  adapters({ host }: Agent): Partial<Adapters> {
    const { retentionMs, hidesAnnouncements } = this.#options;
    return {
      createSettings: (node) =>
        new ClusterSettings(hidesAnnouncements ? withoutAnnouncements(node) : node, {
          ...(retentionMs !== undefined && { retentionMs }),
          onCopy: (change) => this.monitor.changed(host, change),
        }),
    };
  }

  onFault(fault: FaultName, host: Host): void {
    if (fault === 'lost state directory' || fault === 'restored backup') this.monitor.losesDisk(host);
  }

  onStart(agent: Agent): void {
    this.monitor.started(agent.host, copyOf(agent), agent.features.host.stores.isRestarted);
  }

  onEnd(agent: Agent): void {
    this.#checkMessages(agent);
  }

  check(): void {
    this.monitor.watchDisks();
  }

  unsettled() {
    const copies = this.#stage.hosts.map(({ agent }) => copyOf(agent));
    const isSame = (text: (copy: Copy) => string): boolean => new Set(copies.map(text)).size === 1;
    if (!isSame(({ digest }) => digest) || !isSame(({ content }) => JSON.stringify(content.entries)))
      return { check: 'convergence', text: 'the copies of the settings still differ' };
    const late = this.#stage.hosts.find((host) => !this.monitor.isOnDisk(host, copies[0] as Copy));
    return late && { check: 'settings-saved', text: `${late.name} has not saved the settings` };
  }

  finish(): void {
    const { hosts } = this.#stage;
    for (const { agent } of hosts) this.#checkMessages(agent);
    // The last checks of another workload may have restarted agents.
    if (this.unsettled() === undefined) this.monitor.converged(copyOf(hosts[0]?.agent));
  }

  #checkSilence(): void {
    for (const { name, agent } of this.#stage.hosts) {
      if (countOf(agent, 'settings-requests') > 0)
        this.#stage.fail('silent', `${name} has sent requests in a cluster without settings`);
    }
  }

  #checkMessages(agent: Agent | undefined): void {
    if (countOf(agent, 'drop:settings-message') > 0)
      this.#stage.fail('valid messages', `${agent?.host.name} has received an invalid settings message`);
  }
}

export function copyOf(agent: Agent | undefined): Copy {
  return agent?.running === undefined ? Copy.EMPTY : agent.features.clusterSettings.copy;
}

function countOf(agent: Agent | undefined, counter: string): number {
  return (agent?.running && agent.features.clusterSettings.counters().get(counter)) ?? 0;
}

function withoutAnnouncements<Config>(node: FeatureHost<Config>): FeatureHost<Config> {
  const attachSettings: FeatureHost['cluster']['attachSettings'] = (hooks) =>
    node.cluster.attachSettings({ ...hooks, announced() {} });
  const cluster = new Proxy(node.cluster, {
    get(target, key) {
      const value = key === 'attachSettings' ? attachSettings : Reflect.get(target, key);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  return { ...node, cluster };
}
