import type { Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { MemberFacts } from '../delegate.ts';
import { tcpProbeRole } from '../exchange/stream-roles.ts';
import type { Streams } from '../exchange/streams.ts';
import { MANY_MISSING } from '../members/credibility.ts';
import type { Membership } from '../members/membership.ts';
import { RINGS } from '../members/rings.ts';
import { suspicionBounds } from '../members/suspicion-timeout.ts';
import { isLive } from '../members/table.ts';
import { encodeDead, encodeIndirectPing, encodePing } from '../messages/messages.ts';
import type { Sender } from '../sender.ts';
import { type AckTable, pingFor } from './pings.ts';

/** Members looked into at one time; whoever is left out is found by probes. */
const MAX_CONCURRENT_CHECKS = 32;
/** An agent that is back within this time was never gone. */
const GRACE_MS = 1_250;
/** Relays answer after a probe timeout, and a busy host takes its time. */
const GRACE_TIMEOUTS = 2.5;
/**
 * Whoever says nothing at all is dead after this share of the shortest suspicion, less a part of a probe interval. Counted from the
 * loss of power that is 0.7 of Serf's time. A shorter one would report hosts that only move, or wait for their switch.
 */
const SILENCE_SHARE = 0.7;
const LESS_PROBES = 0.8;
/** So many members that fall silent together rather miss a switch or a router, which is often back soon. */
const SILENT_TOGETHER = 3;
/** How often a member is pinged in that time; one answer is enough. */
const TRIES = 12;
/** With each ping so many others are asked to ping it too, while there is time for their answer. */
const RELAYS = 2;
/** A relay answers after so many probe timeouts at the latest. */
const ANSWER_TIMEOUTS = 1.25;
/** So many relays have to say that they got no answer. Where fewer do, silence means little: the network loses too much. */
const REQUIRED_NACKS = 5;
/** Where fewer of those we asked answer at all, we are cut off with a few others. */
const MIN_NACK_SHARE = 0.5;

export interface FastFailureParts {
  readonly membership: Membership;
  readonly acks: AckTable;
  readonly sender: Sender;
  readonly streams: Pick<Streams, 'open'>;
}

interface FailureCheck {
  readonly target: MemberFacts;
  readonly incarnation: number;
  readonly seq: number;
  readonly startedAt: Millis;
  /** Its process is gone if its host refuses connections; else it is held for silent, and whoever accepts one lives. */
  readonly isGone: boolean;
  endsAt: Millis;
  everyMs: Millis;
  /** Others who were asked, and the answers of those who could not reach the member either. */
  asked: number;
  confirmations: number;
}

/**
 * Finds out whether a member is dead, sooner than suspicion does (memberlist.md 4.11).
 *
 * - **Gone**: a connection with its process has ended. A host refuses connections to a port where nobody listens. If it does
 *   so twice, a while apart, and in between the member answers neither us nor others, nobody needs to suspect it first.
 * - **Silent**: our probe has failed. If its host accepts no connection either, and others cannot reach the member, we need
 *   not wait for the end of its suspicion.
 */
export class FastFailureDetector {
  readonly #context: SwimContext;
  readonly #parts: FastFailureParts;
  readonly #open = new Map<string, FailureCheck>();

  constructor(context: SwimContext, parts: FastFailureParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** A connection with the member's process has ended. */
  ended(now: Millis, name: string): void {
    const check = this.#begin(now, name, true);
    if (check === undefined) return;
    this.#probeTcp(check, now + this.#context.config.probeTimeoutMs, (at) => {
      const { probeTimeoutMs } = this.#context.config;
      this.#askUntil(at, check, at + Math.max(GRACE_MS, GRACE_TIMEOUTS * probeTimeoutMs));
    });
  }

  /** The member, suspected since `since`, has not answered our probe. */
  silent(now: Millis, name: string): void {
    const { config, members } = this.#context;
    const suspect = members.get(name);
    if (!config.deaths.inquests || suspect?.status !== 'suspect' || this.#areManyMissing) return;
    const check = this.#begin(now, name, false);
    if (check === undefined) return;
    const shortestMs = suspicionBounds(config, members.size).minMs;
    const graceMs = Math.max(GRACE_MS, GRACE_TIMEOUTS * config.probeTimeoutMs);
    const silenceMs = SILENCE_SHARE * shortestMs - LESS_PROBES * config.probeIntervalMs;
    const endsAt = Math.max(now + graceMs, suspect.since + silenceMs);
    this.#probeTcp(check, endsAt, () => undefined);
    this.#askUntil(now, check, endsAt);
  }

  /** An ack, straight or by a relay: the member lives. False when it is for no inquest. */
  ack(seq: number): boolean {
    const check = this.#find(seq);
    if (check !== undefined) this.#close(check);
    return check !== undefined;
  }

  /** A relay could not reach the member either. */
  nack(seq: number): void {
    const check = this.#find(seq);
    if (check !== undefined) check.confirmations += 1;
  }

  /** So many are rather cut off than dead: then silence has all the time that a suspicion gives it. */
  get #areManyMissing(): boolean {
    const { suspect, dead } = this.#context.members.counts;
    return suspect >= SILENT_TOGETHER || suspect + dead >= MANY_MISSING;
  }

  #begin(now: Millis, name: string, isGone: boolean): FailureCheck | undefined {
    const { members, counters } = this.#context;
    const member = members.get(name);
    const open = this.#open.get(name);
    if (member === undefined || !isLive(member) || open?.isGone === true) return undefined;
    // The end of a connection tells more than silence, and sooner.
    if (open !== undefined) {
      if (!isGone) return undefined;
      this.#close(open);
    }
    if (this.#open.size >= MAX_CONCURRENT_CHECKS) {
      counters.add('drop:inquest');
      return undefined;
    }
    const { facts: target, incarnation } = member;
    const seq = this.#parts.acks.nextSeq();
    const check = {
      target,
      incarnation,
      seq,
      startedAt: now,
      isGone,
      endsAt: 0,
      everyMs: 0,
      asked: 0,
      confirmations: 0,
    };
    this.#open.set(name, check);
    counters.add(isGone ? 'inquests' : 'inquests:silent');
    return check;
  }

  #find(seq: number): FailureCheck | undefined {
    for (const check of this.#open.values()) if (check.seq === seq) return check;
    return undefined;
  }

  /** Connects to the member's port. Whoever accepts lives. For one that is gone only a refusal leads on. */
  #probeTcp(check: FailureCheck, until: Millis, refused: (now: Millis) => void): void {
    const role = tcpProbeRole((now, answer) => {
      if (this.#open.get(check.target.name) !== check) return;
      if (answer === 'refused') refused(now);
      else if (answer === 'accepted' || check.isGone) this.#close(check);
    });
    this.#parts.streams.open(check.target.address, role, until);
  }

  #askUntil(now: Millis, check: FailureCheck, endsAt: Millis): void {
    check.endsAt = endsAt;
    check.everyMs = (endsAt - now) / TRIES;
    this.#ask(now, check);
  }

  /** Pings the member, and has it pinged. */
  #ask(now: Millis, check: FailureCheck): void {
    const { config, members, deadlines } = this.#context;
    const { sender } = this.#parts;
    const { name, address, addr, port } = check.target;
    const ping = pingFor(config, name, check.seq);
    sender.send(address, encodePing(ping));
    const isTime = now + ANSWER_TIMEOUTS * config.probeTimeoutMs < check.endsAt;
    const relays = members.pick(isTime ? RELAYS : 0, ({ status, facts }) => {
      return status === 'alive' && facts.name !== config.name && facts.name !== name;
    });
    for (const { facts } of relays) {
      check.asked += 1;
      sender.send(facts.address, encodeIndirectPing({ ...ping, target: addr, port, nack: true }));
    }
    const next = now + check.everyMs;
    deadlines.set(`inquest:${name}`, Math.min(next, check.endsAt), (due) => {
      if (due < check.endsAt) this.#ask(due, check);
      else if (check.isGone)
        this.#probeTcp(check, due + config.probeTimeoutMs, (at) => this.#decide(at, check));
      else this.#decide(due, check);
    });
  }

  #decide(now: Millis, check: FailureCheck): void {
    const { config, members, rings, counters, trace } = this.#context;
    const { target, incarnation, startedAt, isGone, asked, confirmations } = check;
    const { name } = target;
    this.#close(check);
    const member = members.get(name);
    if (member === undefined || !isLive(member) || member.incarnation !== incarnation) return;
    // Where there is nobody else to ask, a refusal is proof enough and silence is none.
    const isConfirmed = confirmations >= REQUIRED_NACKS || (isGone && asked === 0);
    const isUnreliable = this.#areManyMissing || confirmations < MIN_NACK_SHARE * asked;
    if (!isConfirmed || (!isGone && isUnreliable)) {
      counters.add('inquests:unconfirmed');
      return;
    }
    counters.add('inquests:dead');
    const message = `Marking as failed, ${isGone ? 'its process is gone' : 'others do not reach it either'}`;
    const text = message.replace('as', () => `${name} as`);
    trace?.note({ level: 'INFO', source: 'memberlist', message, text, fields: { node: name } });
    const { membership, sender } = this.#parts;
    const by = config.name;
    // Silence is part of a suspicion, which knows how long it lasted.
    const death = isGone
      ? ({ proof: 'process-gone', by, confirmations, tookMs: now - startedAt } as const)
      : ({ proof: 'timeout', by } as const);
    membership.dead(now, { name, incarnation, from: config.name, death });
    if (membership.isCutOff) return;
    // Beside the rounds: each witness tells others than the next one does, so that hardly anybody is missed.
    for (const successor of rings.successors.slice(0, RINGS)) {
      const peer = members.get(successor)?.facts;
      if (peer !== undefined)
        sender.send(peer.address, encodeDead({ node: name, incarnation, from: config.name }));
    }
  }

  #close({ target: { name } }: FailureCheck): void {
    if (this.#open.delete(name)) this.#context.deadlines.cancel(`inquest:${name}`);
  }
}
