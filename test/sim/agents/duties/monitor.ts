import type { Millis } from '../../../../src/base/machine.ts';
import type { Agent } from '../agent.ts';
import type { Host } from '../host.ts';
import type { Stage } from '../stage.ts';
import { DUTY, type DutyWork, type Work } from './work.ts';

/** After a stall, an owner whose lease has expired needs this long to terminate `acquired` and to start `lost`. */
const MAX_WAKE_MS: Millis = 800;
/** After the last fault, a voter may abstain for 10 s, and gossip may need `grace` to forget a previous owner. */
const MAX_RECOVERY_MS: Millis = 60_000;
const MAX_POLL_GAP_MS: Millis = 5_000;

/** Checks the guarantees of docs/duties.md against the runs of the duty's script. */
export class DutyMonitor {
  /** False while the duty's mode and the faults so far allow two owners. */
  isExclusive = true;
  /** False while the duty's mode and the faults so far allow an epoch that is not higher than the previous one. */
  hasIncreasingEpochs = true;
  /** How often a host began to act with a new epoch. */
  tenures = 0;
  readonly #stage: Stage;
  readonly #work: DutyWork;
  /** The work that may overlap with another host's, because its agent could not stop it in time. */
  readonly #excused = new Set<Work>();
  #last: { readonly host: Host; readonly epoch: number } | undefined;
  #changedAt: Millis = 0;
  #recoveringSince: Millis = 0;
  #polledAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(stage: Stage, work: DutyWork) {
    this.#stage = stage;
    this.#work = work;
  }

  /** Excuses the host's work until the host runs `acquired` again. */
  excuse(host: Host): void {
    const work = this.#work.on(host);
    if (work !== undefined) this.#excused.add(work);
  }

  /** Excuses the host's work during a stall. An agent that must give the duty up has to do so as soon as it wakes. */
  excuseStall(host: Host, forMs: Millis): void {
    const work = this.#work.on(host);
    if (work === undefined || this.#excused.has(work)) return;
    const { agent } = host;
    const { world } = this.#stage;
    const end = (): void => {
      const leftMs = host.stalledUntil + MAX_WAKE_MS - world.now;
      if (leftMs > 1) world.after(leftMs, end);
      else if (!work.isEnding && host.agent === agent && host.agents.size === 1) {
        this.#excused.delete(work);
        this.onChange();
      }
    };
    this.#excused.add(work);
    world.after(forMs + MAX_WAKE_MS, end);
  }

  onAcquired(host: Host): void {
    const { epoch } = this.#work.on(host) as Work;
    const last = this.#last;
    if (last?.host === host && last.epoch === epoch) return;
    this.#last = { host, epoch };
    this.tenures += 1;
    this.#stage.count('duty: new owner');
    if (last !== undefined && epoch <= last.epoch && this.hasIncreasingEpochs)
      this.#stage.fail(
        'increasing-epochs',
        `${host.name} has epoch ${epoch} after ${last.host.name} had ${last.epoch}`,
      );
  }

  onChange(): void {
    this.#changedAt = this.#stage.world.now;
    const acting = this.#work.hosts.filter((host) => !this.#excused.has(this.#work.on(host) as Work));
    if (acting.length > 1 && this.isExclusive)
      this.#stage.fail('one-holder', `${acting.map(({ name }) => name).join(' and ')} both act as the owner`);
  }

  /** No agent is faulty, so no agent may receive a lease message that it rejects. */
  checkMessages({ host, features }: Agent): void {
    const counters = new Map([...features.voter.counters(), ...features.duties.counters()]);
    for (const name of ['lease.voter.malformed', 'lease.malformed'])
      if (counters.has(name)) this.#stage.fail('valid-lease-requests', `${host.name} has counted ${name}`);
  }

  /** After the faults, one host must do the work and keep it for `stableMs`, and every member must report that owner. */
  unsettled(stableMs: Millis) {
    const { now } = this.#stage.world;
    // The polls pause while a job reboots a host, and the recovery then begins again.
    if (now - this.#polledAt > MAX_POLL_GAP_MS) this.#recoveringSince = now;
    this.#polledAt = now;
    const text = this.#whyUnowned(now - Math.max(this.#changedAt, this.#recoveringSince) > stableMs);
    if (text === undefined) {
      this.#recoveringSince = now - stableMs;
      return undefined;
    }
    if (now - this.#recoveringSince > MAX_RECOVERY_MS + stableMs) this.#stage.fail('duty-has-owner', text);
    return { check: 'duty-has-owner', text };
  }

  #whyUnowned(isStable: boolean): string | undefined {
    const owners = this.#work.hosts.map(({ name }) => name);
    if (owners.length !== 1) return `the duty's work runs on ${owners.join(' and ') || 'no host'}`;
    if (!isStable) return 'no member keeps the duty';
    for (const { name, agent } of this.#stage.hosts) {
      const record = agent?.features.duties.list().duties.find((one) => one.name === DUTY);
      const { acting = [], problems = [] } = record ?? {};
      if (acting.join() !== owners[0]) return `${name} reports [${acting}] as the owner instead of ${owners}`;
      if (problems[0] !== undefined) return `${name} reports: ${problems[0].text}`;
    }
    return undefined;
  }
}
