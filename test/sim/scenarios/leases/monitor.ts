import type { Millis } from '../../../../src/base/machine.ts';
import type { Host } from './host.ts';

export interface Violation {
  readonly check: 'one-holder' | 'increasing-epochs' | 'durable-votes' | 'recovery';
  readonly text: string;
}

/** Checks that at most one host acts, and that each new holder has a higher epoch. */
export class Monitor {
  violation: Violation | undefined;
  holder: Host | undefined;
  changedAt: Millis = 0;
  tenures = 0;
  steps = 0;
  readonly #hosts: readonly Host[];
  readonly #note: ((text: string) => void) | undefined;
  #last: { readonly host: Host; readonly epoch: number } | undefined;

  constructor(hosts: readonly Host[], note: ((text: string) => void) | undefined) {
    this.#hosts = hosts;
    this.#note = note;
  }

  /** Returns false once an invariant has been violated. */
  check(): boolean {
    this.steps += 1;
    let holder: Host | undefined;
    let epoch = 0;
    for (const host of this.#hosts) {
      if (host.hasGrantedUnsaved)
        this.fail('durable-votes', `${host.name} has sent a grant before saving it`);
      const actingEpoch = host.candidate?.actingEpoch ?? 0;
      if (actingEpoch === 0) continue;
      if (holder !== undefined)
        this.fail('one-holder', `${holder.name} and ${host.name} both act as the owner`);
      holder = host;
      epoch = actingEpoch;
    }
    if (holder !== undefined) this.#checkEpoch(holder, epoch);
    this.holder = holder;
    return this.violation === undefined;
  }

  #checkEpoch(host: Host, epoch: number): void {
    if (host !== this.holder) this.changedAt = host.world.now;
    const last = this.#last;
    if (last?.host === host && last.epoch === epoch) return;
    this.#note?.(`${host.name} acts with epoch ${epoch}`);
    this.#last = { host, epoch };
    this.changedAt = host.world.now;
    this.tenures += 1;
    if (last === undefined || epoch > last.epoch) return;
    this.fail(
      'increasing-epochs',
      `${host.name} has epoch ${epoch} after ${last.host.name} had ${last.epoch}`,
    );
  }

  fail(check: Violation['check'], text: string): void {
    this.violation ??= { check, text: `${text} at ${Math.round(this.#hosts[0]?.world.now ?? 0)} ms` };
  }
}
