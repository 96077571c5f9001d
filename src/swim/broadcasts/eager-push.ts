import type { DeadlineSlot } from '../../base/deadlines.ts';
import type { Address, Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import { RINGS } from '../members/rings.ts';
import { type MemberRecord, receivesGossip } from '../members/table.ts';
import { isReeve } from '../members/versions.ts';
import { eagerFanout, transmitLimit } from '../scaling.ts';
import type { Sender } from '../sender.ts';
import { SendBudget } from './send-budget.ts';

/** So full a datagram waits for no company. */
const FULL_SHARE = 0.9;
/** Full datagrams sent to each successor with one input. */
const MAX_AT_ONCE = 4;

/**
 * Sends what is new at once to our successors on the rings. While much is new it waits for company, so that datagrams
 * fill up. What was lost the rounds repair.
 */
export class EagerPush {
  readonly #context: SwimContext;
  readonly #sender: Sender;
  readonly #wake: DeadlineSlot;
  readonly #budget: SendBudget;
  /** The end of the pause after the last datagram that had room to spare. */
  #lowTrafficUntil: Millis = Number.NEGATIVE_INFINITY;
  /** Bytes of news when they began to wait; 0 while none do. */
  #waitedBytes = 0;

  constructor(context: SwimContext, sender: Sender) {
    this.#context = context;
    this.#sender = sender;
    this.#budget = new SendBudget(context.config);
    // What waits is sent when the input ends.
    this.#wake = context.deadlines.slot(() => undefined);
  }

  /**
   * To be called after whatever may have queued a broadcast.
   *
   * @param source who sent the datagram that did it; it needs no copy
   */
  afterInput(now: Millis, source?: Address): void {
    if (this.#sender.newBytes === 0) return;
    const hasWaited = this.#waitedBytes > 0;
    if (hasWaited && this.#sender.newBytes > this.#waitedBytes) this.#budget.gathered();
    const { availableAt } = this.#budget;
    // While many members come or go, nobody's rings are whole: such news is safer with random members. What we say of
    // ourselves keeps its place before what we say later.
    if (availableAt > now) this.#context.queue.settleEager(this.#context.config.name);
    const bytes = this.#sender.newBytes;
    if (bytes === 0) return;
    if (availableAt > now && !this.#isFull(bytes)) {
      this.#waitedBytes ||= bytes;
      this.#wake.set(availableAt);
      return;
    }
    this.#waitedBytes = 0;
    const targets = this.#targets(now);
    if (targets.length === 0) {
      this.#context.queue.settleEager();
      this.#context.delegate.settleEager();
      return;
    }
    this.#wake.cancel();
    this.#budget.spend(now, targets.length, this.#isFull(bytes));
    if (!this.#isFull(bytes)) this.#lowTrafficUntil = now + this.#budget.pauseMs(targets.length);
    // What waited came from others too.
    const skipPeer = hasWaited ? undefined : source;
    this.#sender.sendEager(now, targets, skipPeer);
    for (let sent = 1; sent < MAX_AT_ONCE && this.#isFull(this.#sender.newBytes); sent += 1)
      this.#sender.sendEager(now, targets, skipPeer);
    this.#waitedBytes = this.#sender.newBytes;
    if (this.#waitedBytes > 0) this.#wake.set(now + 1);
  }

  /** News has taken this gossip interval's datagrams, and was too little to fill them. */
  isLowTraffic(now: Millis): boolean {
    return now <= this.#lowTrafficUntil;
  }

  #isFull(bytes: number): boolean {
    return bytes >= FULL_SHARE * this.#context.config.udpBufferSize;
  }

  /**
   * Our successors, and others at random where rings lead to the same ones. Few copies would all go to those who pass news on
   * at once, and the rounds, with what is left, miss an agent of Serf once in ten times. So it may have the rest, and one more
   * where none is left.
   */
  #targets(now: Millis): MemberRecord[] {
    const { config, members, rings } = this.#context;
    const copies = eagerFanout(config, members.size);
    let copiesForGaps = copies;
    const targets: MemberRecord[] = [];
    for (const name of rings.successors) {
      if (targets.length >= copiesForGaps) break;
      const member = members.get(name);
      if (member === undefined) continue;
      const passesOn = isReeve(member.facts.vsn);
      if (passesOn && copies <= RINGS)
        copiesForGaps = Math.max(copies + 1, transmitLimit(config, members.size));
      if (!passesOn || targets.length < copies) targets.push(member);
    }
    const wanted = Math.min(copies, RINGS) - targets.length;
    if (wanted <= 0) return targets;
    const isOther = (member: MemberRecord): boolean =>
      receivesGossip(member, config, now) && !targets.some(({ row }) => row === member.row);
    return [...targets, ...members.pick(wanted, isOther)];
  }
}
