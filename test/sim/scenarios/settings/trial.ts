import type { Millis } from '../../../../src/base/machine.ts';
import { SYNC_INTERVAL_MS } from '../../../../src/features/settings/core/settings-node.ts';
import type { Host } from '../../agents/host.ts';
import { copyOf, SettingsWorkload } from '../../agents/settings/workload.ts';
import { pick, Stage, type StageOptions } from '../../agents/stage.ts';
import { isFormed, pass, passUntil, startAgents, type Trial } from '../../agents/trial.ts';

/**
 * Runs the settings workload through absences that are too long for the combined simulation. The cluster must converge
 * after each episode. The retention of tombstones is shortened, so that a "day" has only two rounds of anti-entropy.
 */

const DAY: Millis = 2 * SYNC_INTERVAL_MS;
const RETENTION_DAYS = 30;
const EPISODES = 3;
const SKEWS_MS = [0, 0, 2_000, -2_000, 3_600_000, -3_600_000, 4e10, -4e10];
const MAX_CONVERGENCE_MS: Millis = 20 * SYNC_INTERVAL_MS;
/** A new member must get the settings sooner than anti-entropy would deliver them. */
const MAX_GREETING_MS: Millis = SYNC_INTERVAL_MS / 3;
/** A host that is down for this long runs again only when an episode starts it. */
const UNTIL_STARTED: Millis = 1e12;

export async function tryLongAbsences(seed: number, options: StageOptions = {}): Promise<Trial> {
  const stage = new Stage(seed, { hosts: 4, ...options });
  await new Episodes(stage).run();
  return { violation: stage.violation, counts: stage.counts, hash: stage.world.hash };
}

class Episodes {
  readonly #stage: Stage;
  readonly #workload: SettingsWorkload;
  /** Hosts can reach each other only if they are on the same side. */
  readonly #sides = new Map<string, number>();
  readonly #episodes: Readonly<Record<string, () => Promise<void>>> = {
    'short absence': () => this.#absence(1 + this.#below(20), false),
    'long absence': () => this.#absence(36 + this.#below(10), true),
    'long split': () => this.#split(),
    'whole cluster off': () => this.#blackout(),
    'oversized merge': () => this.#flood(),
  };

  constructor(stage: Stage) {
    this.#stage = stage;
    const hidesAnnouncements = this.#below(2) === 0;
    this.#workload = new SettingsWorkload(stage, { retentionMs: RETENTION_DAYS * DAY, hidesAnnouncements });
  }

  async run(): Promise<void> {
    const stage = this.#stage;
    const { hosts, random } = stage;
    for (const [index, { config }] of hosts.entries()) {
      config.profile = 'wan';
      // The first two hosts always have a disk and are never absent for long.
      if (index > 2 && this.#below(3) === 0) config.state_dir = '';
    }
    await startAgents(stage, [() => this.#workload]);
    await pass(stage, DAY);
    this.#workload.write(pick(random, hosts), 'a', 'v');
    await this.#writeSome(hosts, 3);
    await this.#converge();
    for (let i = 0; i < EPISODES && stage.violation === undefined; i += 1) {
      const [name, episode] = pick(random, Object.entries(this.#episodes));
      stage.note?.(name.toUpperCase());
      stage.count(name);
      for (const { machine } of hosts) machine.wallErrorMs = pick(random, SKEWS_MS);
      await episode();
      await this.#converge();
    }
  }

  /** One host is isolated or switched off. Before the host returns, an empty host may copy its settings. */
  async #absence(days: number, isLong: boolean): Promise<void> {
    const stage = this.#stage;
    const { monitor } = this.#workload;
    const host = pick(stage.random, stage.hosts.slice(2));
    const others = stage.hosts.filter((other) => other !== host);
    if (isLong) monitor.absent.add(host);
    this.#move([host], 1);
    await this.#writeSome([host], 3);
    if (this.#below(2) === 0) host.crash(UNTIL_STARTED);
    await this.#writeSome(others, 6);
    await pass(stage, days * DAY);
    await this.#start([host]);
    await this.#writeSome([host, ...others], 2);
    if (this.#below(2) === 0) return;
    const joiner = others.at(-1) as Host;
    await this.#replace(joiner, host, isLong);
    this.#move([joiner], 0);
    await pass(stage, 2 * DAY);
  }

  /** Replaces `joiner` with an empty host that can reach only `source`. */
  async #replace(joiner: Host, source: Host, isAbsent: boolean): Promise<void> {
    const stage = this.#stage;
    const { monitor } = this.#workload;
    await passUntil(stage, () => !this.#sees(source, joiner), MAX_CONVERGENCE_MS);
    monitor.losesDisk(joiner);
    if (isAbsent) monitor.absent.add(joiner);
    joiner.losePower(UNTIL_STARTED);
    joiner.machine.disk.replace(new Map());
    this.#move([joiner], 1);
    await this.#start([joiner]);
    await passUntil(stage, () => this.#sees(source, joiner), MAX_CONVERGENCE_MS);
    const hasCopy = (): boolean => copyOf(joiner.agent).digest === copyOf(source.agent).digest;
    if (!(await passUntil(stage, hasCopy, MAX_GREETING_MS)))
      stage.fail('prompt', `${joiner.name} has not received the settings of ${source.name}`);
  }

  /** Both sides of a partition keep running, so neither side counts as absent. */
  async #split(): Promise<void> {
    const { hosts } = this.#stage;
    this.#workload.monitor.isSplit = true;
    this.#move(hosts.slice(2), 1);
    await this.#writeSome(hosts, 6);
    await pass(this.#stage, 36 * DAY);
  }

  /** The last host to stop has writes that no other host has, and this host is also the last to start. */
  async #blackout(): Promise<void> {
    const stage = this.#stage;
    const [last, ...others] = stage.hosts as [Host, ...Host[]];
    for (const host of others) host.crash(UNTIL_STARTED);
    await this.#writeSome([last], 4);
    last.crash(UNTIL_STARTED);
    await pass(stage, (31 + this.#below(300)) * DAY);
    await this.#start(others);
    await pass(stage, DAY);
  }

  async #flood(): Promise<void> {
    const { hosts } = this.#stage;
    for (const [side, host] of hosts.entries()) this.#move([host], side);
    for (const [side, host] of hosts.entries()) this.#workload.write(host, `big${side}`, '.'.repeat(45_000));
    await this.#converge();
    for (const side of hosts.keys()) this.#workload.write(hosts[0] as Host, `big${side}`, undefined);
  }

  async #converge(): Promise<void> {
    const stage = this.#stage;
    const workload = this.#workload;
    this.#move(stage.hosts, 0);
    await this.#start(stage.hosts);
    // Commands wait up to three seconds for the lookup before they write.
    await pass(stage, 4_000);
    await passUntil(stage, () => isFormed(stage) && workload.unsettled() === undefined, MAX_CONVERGENCE_MS);
    const found = workload.unsettled();
    if (found !== undefined) stage.fail(found.check, found.text);
    workload.finish();
  }

  async #writeSome(hosts: readonly Host[], count: number): Promise<void> {
    const stage = this.#stage;
    for (let i = 0; i < count; i += 1) {
      this.#workload.writeAny(pick(stage.random, hosts));
      await pass(stage, pick(stage.random, [0, 0, 50, 1_000]));
    }
  }

  async #start(hosts: readonly Host[]): Promise<void> {
    for (const host of hosts) host.start();
    await passUntil(this.#stage, () => hosts.every(({ isAwake }) => isAwake), MAX_CONVERGENCE_MS);
  }

  #move(hosts: readonly Host[], side: number): void {
    for (const { machine } of hosts) this.#sides.set(machine.address.ip, side);
    const sides = new Map(this.#sides);
    this.#stage.world.partition((from, to) => (sides.get(from.ip) ?? 0) !== (sides.get(to.ip) ?? 0));
  }

  #sees({ agent }: Host, { name }: Host): boolean {
    return agent?.running?.cluster.directory.isReevePeer(name) === true;
  }

  #below(bound: number): number {
    return this.#stage.random.below(bound);
  }
}
