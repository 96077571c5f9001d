import { sleep, within } from '../system/timers.ts';
import type { NodeHandle } from './node-handle.ts';

/** The time limits of the two steps. Together, they stay below the 10 seconds that Docker allows for a stop. */
const MAX_SEND_MS = 3_000;
const MAX_LEAVE_MS = 5_000;

const POLL_MS = 20;

/** Stops an embedded member at the end of `await using`, without losing the events that the application has sent last. */
export class GracefulStop {
  readonly #handle: NodeHandle;
  #hasSent = false;
  #waitingEvents = 0;

  constructor(handle: NodeHandle) {
    this.#handle = handle;
  }

  eventSent(): void {
    this.#hasSent = true;
  }

  /** Follows an event that may have to wait before it is sent. */
  async eventSending(sent: Promise<void>): Promise<void> {
    this.eventSent();
    this.#waitingEvents += 1;
    await sent.finally(() => {
      this.#waitingEvents -= 1;
    });
  }

  /** Never rejects, because an error would hide the error that ended the application's block. */
  async run(): Promise<void> {
    const handle = this.#handle;
    const deadline = performance.now() + MAX_SEND_MS;
    while (this.#isSending && performance.now() < deadline) await sleep(POLL_MS);
    if (handle.state !== 'shutdown') {
      // A leave fails only if the node has stopped meanwhile.
      await within(
        MAX_LEAVE_MS,
        handle.leave({ keepsSnapshot: true }).catch(() => undefined),
      );
    }
    await handle.shutdown();
  }

  get #isSending(): boolean {
    const handle = this.#handle;
    if (!this.#hasSent || handle.state !== 'alive' || handle.peerHealth().live <= 1) return false;
    return this.#waitingEvents > 0 || handle.stats().get('event_queue') !== '0';
  }
}
