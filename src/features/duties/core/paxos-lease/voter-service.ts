import { Counters } from '../../../../base/counters.ts';
import type { DirectMessages } from '../../../../base/direct.ts';
import type { Millis } from '../../../../base/machine.ts';
import { decodeLeaseRequest, encodeLeaseReply, LEASE_REPLY_TOPIC, LEASE_REQUEST_TOPIC } from './messages.ts';
import { Voter, type VoterState } from './voter.ts';

export interface VoterParts {
  readonly direct: Pick<DirectMessages, 'send' | 'onMessage'>;
  /** Reads the monotonic clock. Any previous agent process of this member must have stopped voting by now. */
  readonly now: () => Millis;
  /** The most recently saved state, or undefined if that state has been lost. */
  readonly state: VoterState | undefined;
  /** Begins to write `durableState`. Calls `onEnd` when the write has ended, but not during this call. */
  readonly save: (onEnd: (isSaved: boolean) => void) => void;
  /** True if the next `save` would probably fail. */
  readonly cannotSave?: () => boolean;
}

/** Answers the lease requests that arrive on the direct channel. */
export class VoterService {
  readonly counters = new Counters();
  readonly #voter: Voter;
  readonly #now: () => Millis;
  #isStopped = false;

  constructor({ direct, now, state, save, cannotSave }: VoterParts) {
    this.#now = now;
    this.#voter = new Voter({
      startedAt: now(),
      state,
      save: () =>
        save((isSaved) => {
          if (!this.#isStopped) this.#voter.endSave(now(), isSaved);
        }),
      reply: (to, reply) => {
        this.counters.add(`lease.voter.${reply.vote}`);
        direct.send(
          to,
          LEASE_REPLY_TOPIC,
          encodeLeaseReply({ ...reply, cannotSave: cannotSave?.() === true }),
        );
      },
    });
    direct.onMessage(LEASE_REQUEST_TOPIC, (from, payload) => {
      if (this.#isStopped) return;
      const request = decodeLeaseRequest(payload);
      if (request === undefined) this.counters.add('lease.voter.malformed');
      else this.#voter.receive(now(), from, request);
      if (request?.type === 'release') this.counters.add('lease.voter.released');
    });
  }

  /** The state for the disk. Undefined while the voter abstains. */
  durableState(): VoterState | undefined {
    return this.#voter.durableState(this.#now());
  }

  /** Stops voting, and returns the state to pass to the restarted agent. The state is final, because no votes follow. */
  stop(): VoterState | undefined {
    this.#isStopped = true;
    return this.#voter.restartState(this.#now());
  }
}
