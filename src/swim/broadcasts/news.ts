import type { DeadlineSlot } from '../../base/deadlines.ts';
import type { Address, Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import { RINGS } from '../members/rings.ts';
import { hearsGossip, type MemberRecord } from '../members/table.ts';
import { isOurs } from '../members/versions.ts';
import { newsCopies, transmitLimit } from '../scaling.ts';
import type { Sender } from '../sender.ts';
import { Credit } from './credit.ts';

/** So full a datagram waits for no company. */
const FULL_SHARE = 0.9;
/** Full datagrams sent to each successor with one input. */
const MAX_AT_ONCE = 4;

/**
 * Sends what is new at once to our successors on the rings. While much is new it waits for company, so that datagrams
 * fill up. What was lost the rounds repair.
 */
export class News {
  readonly #context: SwimContext;
  readonly #sender: Sender;
  readonly #wake: DeadlineSlot;
  readonly #credit: Credit;
  /** The end of the pause after the last datagram that had room to spare. */
  #tricklesUntil: Millis = Number.NEGATIVE_INFINITY;
  /** Bytes of news when they began to wait; 0 while none do. */
  #waitedBytes = 0;

  constructor(context: SwimContext, sender: Sender) {
    this.#context = context;
    this.#sender = sender;
    this.#credit = new Credit(context.config);
    // What waits is sent when the input ends.
    this.#wake = context.deadlines.slot(() => undefined);
  }

  /**
   * To be called after whatever may have queued a broadcast.
   *
   * @param source who sent the datagram that did it; it needs no copy
   */
  attend(now: Millis, source?: Address): void {
    if (this.#sender.newBytes === 0) return;
    const hasWaited = this.#waitedBytes > 0;
    if (hasWaited && this.#sender.newBytes > this.#waitedBytes) this.#credit.gathered();
    const { payableAt } = this.#credit;
    // While many members come or go, nobody's rings are whole: such news is safer with random members. What we say of
    // ourselves keeps its place before what we say later.
    if (payableAt > now) this.#context.queue.settleNews(this.#context.config.name);
    const bytes = this.#sender.newBytes;
    if (bytes === 0) return;
    if (payableAt > now && !this.#isFull(bytes)) {
      this.#waitedBytes ||= bytes;
      this.#wake.set(payableAt);
      return;
    }
    this.#waitedBytes = 0;
    const targets = this.#targets(now);
    if (targets.length === 0) {
      this.#context.queue.settleNews();
      this.#context.delegate.settleNews();
      return;
    }
    this.#wake.cancel();
    this.#credit.pay(now, targets.length, this.#isFull(bytes));
    if (!this.#isFull(bytes)) this.#tricklesUntil = now + this.#credit.pauseMs(targets.length);
    // What waited came from others too.
    const knower = hasWaited ? undefined : source;
    this.#sender.sendNews(now, targets, knower);
    for (let sent = 1; sent < MAX_AT_ONCE && this.#isFull(this.#sender.newBytes); sent += 1)
      this.#sender.sendNews(now, targets, knower);
    this.#waitedBytes = this.#sender.newBytes;
    if (this.#waitedBytes > 0) this.#wake.set(now + 1);
  }

  /** News has taken this gossip interval's datagrams, and was too little to fill them. */
  trickles(now: Millis): boolean {
    return now <= this.#tricklesUntil;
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
    const copies = newsCopies(config, members.size);
    let copiesForGaps = copies;
    const targets: MemberRecord[] = [];
    for (const name of rings.successors) {
      if (targets.length >= copiesForGaps) break;
      const member = members.get(name);
      if (member === undefined) continue;
      const passesOn = isOurs(member.facts.vsn);
      if (passesOn && copies <= RINGS)
        copiesForGaps = Math.max(copies + 1, transmitLimit(config, members.size));
      if (!passesOn || targets.length < copies) targets.push(member);
    }
    const wanted = Math.min(copies, RINGS) - targets.length;
    if (wanted <= 0) return targets;
    const isOther = (member: MemberRecord): boolean =>
      hearsGossip(member, config, now) && !targets.some(({ row }) => row === member.row);
    return [...targets, ...members.pick(wanted, isOther)];
  }
}
