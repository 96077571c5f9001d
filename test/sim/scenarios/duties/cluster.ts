import type { DutyRecord } from '../../../../src/api/duties.ts';
import { messageOf } from '../../../../src/base/errors.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { configureDuty, DUTY, DutyWork, giveEmptyVotes, type LeaseTerms } from '../../agents/duties/work.ts';
import { addressesOf } from '../../agents/faults.ts';
import type { Host } from '../../agents/host.ts';
import { Stage } from '../../agents/stage.ts';
import { startAgents } from '../../agents/trial.ts';
import { runFor, runUntil } from '../../platform/run.ts';

/** A host that is down for this long does not return during a scenario. */
export const FOREVER_MS: Millis = 1e9;
const MAX_WAIT_MS: Millis = 60_000;

/** The lease and any other keys of the duty's configuration. */
export type DutyConfig = Partial<LeaseTerms> & Readonly<Record<string, unknown>>;

/** Shipped agents with one duty, for scenarios that follow a script instead of random faults. */
export class DutyCluster {
  readonly stage: Stage;
  readonly work: DutyWork;
  /** Each run of `acquired` and `rank`, and the reason of each `lost` that stops work, such as `n1 handover`. */
  events: string[] = [];
  /** The largest number of hosts that have worked at the same time. */
  maxWorking = 0;
  /** How long the duty's script takes. */
  scriptMs: (host: Host, event: 'acquired' | 'handover' | 'lost') => Millis = () => 20;
  /** The output of `rank` on each host. The command fails on a host without an entry. */
  readonly ranks = new Map<Host, string>();
  /** The lines that the agents have logged as errors. */
  readonly errors: string[] = [];
  onChange: (() => void) | undefined;

  constructor(seed: number, hosts: number) {
    this.stage = new Stage(seed, { hosts });
    this.work = new DutyWork(this.stage, {
      plan: (host, event) => ({ tookMs: this.scriptMs(host, event) }),
      onBegin: (host, event) => this.events.push(`${host.name} ${event}`),
      onChange: () => {
        this.maxWorking = Math.max(this.maxWorking, this.work.hosts.length);
        this.onChange?.();
      },
    });
    this.stage.scripts.set('rank', ({ agent: { host } }) => {
      this.events.push(`${host.name} rank`);
      return { tookMs: 25, output: this.ranks.get(host) ?? '', code: this.ranks.has(host) ? 0 : 1 };
    });
    this.stage.hosts.forEach(giveEmptyVotes);
  }

  /** The names of the hosts that do the duty's work. */
  get working(): string[] {
    return this.work.hosts.map(({ name }) => name).sort();
  }

  /** Changes the host's configuration, and reloads a running agent. */
  configure(host: Host, { leaseMs = 0, voters = [], ...more }: DutyConfig): void {
    configureDuty(host, { leaseMs, voters }, more);
    host.reload();
  }

  /** Starts all agents, and waits until the duty has an owner. */
  async start(isReady = (): boolean => this.working.length > 0): Promise<void> {
    const onLog = (_agent: unknown, level: string, text: string) =>
      void (level === 'ERR' && this.errors.push(text));
    await startAgents(this.stage, [() => ({ isReady, onLog })]);
    this.#throwViolation();
  }

  /** Returns the duty as `reeve duty` shows it on the host. */
  recordOn({ agent }: Host): DutyRecord | undefined {
    return agent?.features.duties.list().duties[0];
  }

  /** Runs `reeve duty move` on the host. Resolves to the reason if the agent refuses. */
  take(host: Host): Promise<string | undefined> {
    return host.call('duty-take', { name: DUTY }).then(() => undefined, messageOf);
  }

  isolate(...hosts: readonly Host[]): void {
    this.stage.world.partition(separate(addressesOf(hosts)));
  }

  heal(): void {
    this.stage.world.heal();
  }

  async run(ms: Millis): Promise<void> {
    await runFor(this.stage.world, ms);
    this.#throwViolation();
  }

  /** Resolves to the virtual time that has passed. */
  async runUntil(isDone: () => boolean): Promise<Millis> {
    const { world } = this.stage;
    const start = world.now;
    if (!(await runUntil(world, isDone, MAX_WAIT_MS))) throw new Error(`Timed out after ${this.events}`);
    this.#throwViolation();
    return world.now - start;
  }

  untilWorking(host: Host): Promise<Millis> {
    return this.runUntil(() => this.work.on(host) !== undefined);
  }

  #throwViolation(): void {
    if (this.stage.violation !== undefined) throw new Error(this.stage.violation.text);
  }
}
