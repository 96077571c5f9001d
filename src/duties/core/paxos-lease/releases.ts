import type { Millis } from '../../../base/machine.ts';

const RELEASE_COPIES = 3;

/** Sends the latest release several times, because a release gets no reply. */
export class Releases {
  #pending:
    | { readonly send: () => void; readonly intervalMs: Millis; sendAt: Millis; copiesLeft: number }
    | undefined;

  get nextDeadline(): Millis {
    return this.#pending?.sendAt ?? Infinity;
  }

  begin(now: Millis, intervalMs: Millis, send: () => void): void {
    this.#pending = { send, intervalMs, sendAt: now, copiesLeft: RELEASE_COPIES };
    this.tick(now);
  }

  tick(now: Millis): void {
    const pending = this.#pending;
    if (pending === undefined || now < pending.sendAt) return;
    pending.send();
    pending.sendAt = now + pending.intervalMs;
    pending.copiesLeft -= 1;
    if (pending.copiesLeft === 0) this.#pending = undefined;
  }
}
