import type { Millis } from '../../../../src/base/machine.ts';
import type { Random } from '../../../../src/base/random.ts';
import { decodeLeaseReply } from '../../../../src/features/duties/core/paxos-lease/messages.ts';
import type { VoterState } from '../../../../src/features/duties/core/paxos-lease/voter.ts';
import { VoterService } from '../../../../src/features/duties/core/paxos-lease/voter-service.ts';
import type { World } from '../../../../src/sim/world/world.ts';
import type { BareNode } from './bare-node.ts';
import type { ProposerCandidate } from './proposer-candidate.ts';

/** How an agent's process ends. The work of a duty continues after a `crash` or a `restart`. */
export type Exit = 'crash' | 'power-loss' | 'restart';

export interface LeaseTerms {
  readonly leaseMs: Millis;
  readonly voters: readonly string[];
}

/** A simulated host: its node, clocks and disk, the shipped voter, and optionally a candidate. */
export class Host {
  readonly world: World;
  readonly node: BareNode;
  readonly random: Random;
  candidate: ProposerCandidate | undefined;
  terms: LeaseTerms;
  wallErrorMs: Millis = 0;
  isDiskBroken = false;
  /** True once the voter has sent a grant that was not on its disk. */
  hasGrantedUnsaved = false;
  /** The longest time that a write of the votes takes. */
  writeMs: Millis = 1;
  note: ((text: string) => void) | undefined;
  #clockRate = 1;
  #voter: VoterService | undefined;
  #votes: VoterState | undefined = { votes: [], evictedEpoch: 0 };
  /** Counts the exits of the agent, so that the timers of an earlier process do not fire. */
  #exits = 0;
  #overdue: (() => void)[] = [];

  constructor(world: World, node: BareNode, random: Random, terms: LeaseTerms) {
    this.world = world;
    this.node = node;
    this.random = random;
    this.terms = terms;
  }

  get name(): string {
    return this.node.name;
  }

  get now(): Millis {
    return this.world.localTime(this.node.address);
  }

  get wall(): number {
    return 1e12 + this.world.now + this.wallErrorMs;
  }

  get isAwake(): boolean {
    return this.node.isRunning && !this.node.isPaused;
  }

  setClockRate(rate: number): void {
    this.#clockRate = rate;
    this.world.setClockRate(this.node.address, rate);
  }

  /** Sets a timer of the current process, on the host's clock. It does not fire while the process is paused. */
  after(delayMs: Millis, action: () => void): void {
    const exits = this.#exits;
    // The extra microsecond keeps rounding errors from firing the timer early.
    this.world.after(delayMs / this.#clockRate + 0.001, () => {
      if (exits !== this.#exits) return;
      if (this.node.isPaused) this.#overdue.push(action);
      else action();
    });
  }

  /** Returns a function that makes sure that `action` runs at the given time or earlier. */
  alarm(action: () => void): (at: Millis) => void {
    let armedAt = Infinity;
    return (at) => {
      if (at >= armedAt) return;
      armedAt = at;
      this.after(at - this.now, () => {
        if (armedAt !== at) return;
        armedAt = Infinity;
        action();
      });
    };
  }

  start(restartState?: VoterState): void {
    if (!this.node.isRunning) this.node.boot();
    const save = (onEnd: (isSaved: boolean) => void): void => {
      const state = this.#voter?.durableState();
      this.after(this.writeMs * this.random.float(), () => {
        // A write that fails may still have reached the disk.
        if (!this.isDiskBroken || this.random.below(4) === 0) this.#votes = state;
        onEnd(!this.isDiskBroken);
      });
    };
    const { direct } = this.node;
    const send: typeof direct.send = (member, topic, payload) => {
      const { vote, claim } = decodeLeaseReply(payload) ?? {};
      if (vote === 'accepted' && this.#votes?.votes[0]?.claim !== claim) this.hasGrantedUnsaved = true;
      direct.send(member, topic, payload);
    };
    const parts = {
      direct: { ...direct, send },
      now: () => this.now,
      state: restartState ?? this.#votes,
      save,
    };
    this.#voter = new VoterService(parts);
    this.candidate?.start();
  }

  /** Ends the agent's process, and starts the next process after `downMs`. */
  exit(how: Exit, downMs: Millis, whileDown?: () => void): void {
    const restartState = how === 'restart' ? this.#voter?.stop() : undefined;
    this.#exits += 1;
    this.#overdue = [];
    this.candidate?.exit(how);
    this.node.crash({ powerLoss: how === 'power-loss' });
    whileDown?.();
    this.world.after(downMs, () => this.start(restartState));
  }

  loseVotes(): void {
    this.#votes = undefined;
  }

  pause(forMs: Millis): void {
    const exits = this.#exits;
    this.node.pause();
    this.world.after(forMs, () => {
      if (exits !== this.#exits) return;
      this.node.resume();
      for (const action of this.#overdue.splice(0)) this.after(0, action);
    });
  }
}
