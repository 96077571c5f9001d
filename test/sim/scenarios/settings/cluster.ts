import { CodedError } from '../../../../src/base/errors.ts';
import { type Random, seededRandom } from '../../../../src/base/random.ts';
import type { Confirmations } from '../../../../src/settings/core/confirmation.ts';
import type { Entry } from '../../../../src/settings/core/copy.ts';
import type { RequestSettled } from '../../../../src/settings/core/exchanges.ts';
import { savedCopyOf, savedJson } from '../../../../src/settings/core/messages.ts';
import type { CopyChange } from '../../../../src/settings/core/replica.ts';
import { SettingsNode } from '../../../../src/settings/core/settings-node.ts';
import { Timeline } from '../../../../src/sim/world/time/timeline.ts';

/**
 * Runs the shipped settings protocol on a model of the membership layer and the direct channel. The model is fast enough
 * to simulate months.
 */

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;
/** The anti-entropy interval is longer than in an agent, so that a month takes only a few hundred exchanges. */
export const INTERVAL = 6 * HOUR;
const EPOCH = Date.UTC(2026, 0, 1);
const TIMEOUT_MS = 5_000;

export interface Host {
  readonly name: string;
  readonly hasDisk: boolean;
  /** True if the host runs a release without settings. */
  isOld: boolean;
  node: SettingsNode | undefined;
  disk: string | undefined;
  /** Hosts can reach each other only if they are on the same side. */
  side: number;
  skewMs: number;
  /** The hosts that this host considers alive. */
  readonly alive: Set<string>;
  wake(): void;
}

export class SettingsCluster {
  readonly time = new Timeline();
  readonly hosts: Host[] = [];
  readonly random: Random;
  /** The probability that a request or a reply is lost. */
  loss = 0;
  requests = 0;
  onChange: (host: Host, change: CopyChange) => void = () => {};

  constructor(seed: number) {
    this.random = seededRandom(seed, 'settings');
  }

  /** Adds a host that is switched off. */
  add({ hasDisk = true, side = 0, isOld = false } = {}): Host {
    const wakeAt = this.time.wake(() => host.wake());
    const host: Host = {
      name: `h${this.hosts.length}`,
      hasDisk,
      side,
      isOld,
      node: undefined,
      disk: undefined,
      skewMs: 0,
      alive: new Set(),
      wake: () => {
        host.node?.tick(this.time.now);
        wakeAt(host.node?.nextDeadline() ?? Number.POSITIVE_INFINITY);
      },
    };
    this.hosts.push(host);
    return host;
  }

  start(host: Host): void {
    if (host.node !== undefined) return;
    const { random } = this;
    const node: SettingsNode = new SettingsNode(
      {
        self: host.name,
        random,
        peers: () => [...host.alive],
        isPeer: (name) => host.alive.has(name),
        anyPeer: () => [...host.alive][random.below(Math.max(1, host.alive.size))],
        memberCount: () => host.alive.size + 1,
        request: (member, payload, settled) =>
          this.#request(host, member, payload, (now, reply) => {
            if (host.node !== node) return;
            settled(now, reply);
            host.wake();
          }),
        save: () => {
          if (host.hasDisk) host.disk = JSON.stringify(savedJson(node.replica));
        },
        changed: (change) => this.onChange(host, change),
        lookupFinished: () => {},
      },
      host.disk === undefined ? undefined : savedCopyOf(JSON.parse(host.disk)),
      INTERVAL,
    );
    host.node = node;
    host.wake();
    this.detect();
  }

  crash(host: Host): void {
    host.node = undefined;
    host.alive.clear();
    this.detect();
  }

  move(host: Host, side: number): void {
    host.side = side;
    this.detect();
  }

  /** Lets each host notice, after its own delay, which hosts it can reach. */
  detect(): void {
    for (const host of this.hosts) {
      this.time.push(this.time.now + this.random.below(3_000), () => {
        const changed = this.hosts.filter(
          (other) => this.#reaches(host, other) !== host.alive.has(other.name),
        );
        for (const { name } of changed) if (!host.alive.delete(name)) host.alive.add(name);
        for (const { name } of changed) host.node?.memberChanged(this.time.now, name);
        host.wake();
      });
    }
  }

  /** @throws CodedError as `SettingsNode.write` does */
  write(
    host: Host,
    key: string,
    value: string | undefined,
    done: (result: Confirmations) => void = () => {},
  ): Entry {
    const { now } = this.time;
    if (host.node === undefined) throw new Error(`${host.name} is not running`);
    const entry = host.node.write(
      now,
      { key, value, by: 'op', at: EPOCH + now + host.skewMs },
      TIMEOUT_MS,
      done,
    );
    this.time.push(now, () => host.wake());
    return entry;
  }

  run(ms: number): void {
    this.time.runTo(this.time.now + ms);
  }

  #reaches(from: Host, to: Host): boolean {
    return from !== to && from.node !== undefined && to.node !== undefined && from.side === to.side;
  }

  #request(from: Host, member: string, payload: Uint8Array, settled: RequestSettled): void {
    const { time, random } = this;
    const to = this.hosts.find(({ name }) => name === member) as Host;
    const timeoutAt = time.now + TIMEOUT_MS;
    const settle = (at: number, reply: Uint8Array | CodedError) =>
      time.push(at, () => settled(time.now, reply));
    const transmit = (arrived: () => void): void =>
      time.push(time.now + 1 + random.below(100), () => {
        if (this.#reaches(from, to) && random.float() >= this.loss) arrived();
        else settle(timeoutAt, new CodedError('ERR_DIRECT_TIMEOUT', 'no reply'));
      });
    this.requests += 1;
    transmit(() => {
      const reply = to.isOld
        ? new CodedError('ERR_DIRECT_TOPIC', 'unknown topic')
        : (to.node as SettingsNode)
            .answer(time.now, from.name, payload)
            .reply((to.node as SettingsNode).replica.copy);
      to.wake();
      transmit(() => settle(time.now, reply));
    });
  }
}

/** The values in the host's copy. */
export function valuesOf({ node }: Host): Record<string, string | undefined> {
  return Object.fromEntries(node?.replica.copy.live.map(({ key, value }) => [key, value]) ?? []);
}
