import { equalBytes } from '../../base/bytes.ts';
import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { SwimContext } from '../context.ts';
import type { MemberFacts, SwimMember } from '../delegate.ts';
import { encodeAlive, type Moved } from '../messages/messages.ts';
import { reportConflict } from './admission.ts';
import type { AliveClaim } from './claims.ts';
import { isLater } from './incarnation.ts';
import type { SwimMemberRow } from './row.ts';

/** The number of former addresses that a member announces. */
const MAX_FORMER_ADDRESSES = 4;
/** The maximum number of members whose move is remembered, and of moves that are being verified. */
const MAX_MOVES = 1_024;
/** The longest wait for an answer from a member's former address. */
const MAX_VERIFY_MS = 500;

type Claim = Pick<AliveClaim, 'facts' | 'incarnation'>;
type Ping = (now: Millis, to: MemberFacts['address'], name: string, answered: (now: Millis) => void) => void;

/**
 * Tells a running member that changes its address from a second process with the same name (address-change.md). A
 * process is identified by an address that it had, together with the range of incarnations that it has used.
 */
export class Moves {
  readonly #context: SwimContext;
  readonly #ping: Ping;
  /** The last accepted move of each peer, oldest first. */
  readonly #accepted = new Map<string, Moved>();
  /** The latest claim of each peer whose former address is being pinged. */
  readonly #verifying = new Map<string, AliveClaim>();
  readonly #firstIncarnation: number;
  #own: Moved | undefined;
  #isListed = false;
  /** True if another process with this node's name has answered at a former address of this node. */
  #isContested = false;

  constructor(context: SwimContext, ping: Ping) {
    this.#context = context;
    this.#ping = ping;
    this.#own = context.config.moved;
    this.#firstIncarnation = this.#own?.since ?? context.config.lastIncarnation ?? 0;
  }

  /** This node's moves, or undefined if it has never moved. */
  get own(): Moved | undefined {
    return this.#own;
  }

  /** True if, since the last move, a peer has shown that the name belongs to this process. */
  get ownsName(): boolean {
    return this.#isListed && !this.#isContested;
  }

  /** Encodes an alive message, which includes the member's move if there is one. */
  encode({ facts, incarnation }: Claim): Uint8Array {
    return encodeAlive({ ...facts, node: facts.name, incarnation, moved: this.of(facts.name) });
  }

  /** Records that this node gives up the address in `former`. Call this method after the address has changed. */
  depart(now: Millis, former: MemberFacts, isKept: boolean): void {
    const earlier = (this.#own?.from ?? []).filter((addr) => !equalBytes(addr, former.addr));
    const from = [...earlier, former.addr].slice(-MAX_FORMER_ADDRESSES);
    this.#own = { since: this.#firstIncarnation, from, isKept };
    this.#isListed = false;
    this.#isContested = false;
    this.#pingOwn(now, former);
  }

  /** Handles a peer's record of this node in a push/pull. */
  listedAs(claim: Claim, self: SwimMember): void {
    if (this.#own === undefined) return;
    const isCurrent = equalBytes(claim.facts.addr, self.facts.addr);
    if (isCurrent || precedes(claim, self, this.#own)) this.#isListed = true;
  }

  /** True if the claim describes the known member as it was before a move. */
  isOutdated(now: Millis, claim: AliveClaim, known: SwimMember): boolean {
    const { name } = known.facts;
    const moved = this.of(name);
    if (moved === undefined || claim.bootstrap || claim.incarnation === known.incarnation) return false;
    if (equalBytes(claim.facts.addr, known.facts.addr) || !precedes(claim, known, moved)) return false;
    if (name !== this.#context.config.name) return true;
    this.#pingOwn(now, claim.facts);
    return !this.#isContested;
  }

  /** Records the move in an accepted claim, so that this node passes it on. */
  adopted({ facts, incarnation, moved }: AliveClaim): void {
    if (moved !== undefined && moved.from.length <= MAX_FORMER_ADDRESSES && moved.from.every(isIp))
      keepNewest(this.#accepted, facts.name, moved, MAX_MOVES);
    // A member that counts from a lower incarnation has restarted.
    else if (isLater(this.#accepted.get(facts.name)?.since ?? 0, incarnation))
      this.#accepted.delete(facts.name);
  }

  /** Handles a claim for a member at another address. Calls `accept` for a move, and reports anything else as a conflict. */
  resolve(
    now: Millis,
    claim: AliveClaim,
    known: SwimMember,
    accept: (now: Millis, claim: AliveClaim, record: SwimMemberRow) => void,
  ): void {
    const isMove = this.#verify(now, claim, known, (at, latest, isValid) => {
      // The record may have changed during the verification. The member then repeats its claim.
      const record = this.#context.members.get(latest.facts.name);
      if (record === undefined || latest.moved === undefined || !precedes(record, latest, latest.moved))
        return;
      if (isValid) accept(at, latest, record);
      else reportConflict(this.#context, at, latest, record);
    });
    if (!isMove) reportConflict(this.#context, now, claim, known);
  }

  /**
   * Verifies a claim for a peer at another address. Returns false if the claim is not a move of the known process.
   * Otherwise `decided` reports whether the move is valid, which it is unless the peer still answers at its known address.
   */
  #verify(
    now: Millis,
    claim: AliveClaim,
    known: SwimMember,
    decided: (now: Millis, claim: AliveClaim, isValid: boolean) => void,
  ): boolean {
    const { config, deadlines } = this.#context;
    const { name, address } = known.facts;
    const pending = this.#verifying.get(name);
    if (pending !== undefined && equalBytes(pending.facts.addr, claim.facts.addr)) {
      if (isLater(claim.incarnation, pending.incarnation))
        this.#verifying.set(name, { ...claim, moved: pending.moved });
      return true;
    }
    if (name === config.name || claim.moved === undefined || !precedes(known, claim, claim.moved))
      return false;
    // The member repeats a claim that is dropped here.
    if (pending !== undefined || this.#verifying.size >= MAX_MOVES) return true;
    let isOver = false;
    const end = (at: Millis, isValid: boolean): void => {
      const latest = this.#verifying.get(name);
      if (isOver || latest === undefined) return;
      isOver = true;
      this.#verifying.delete(name);
      deadlines.cancel(`move:${name}`);
      decided(at, latest, isValid);
    };
    this.#verifying.set(name, claim);
    if (claim.moved.isKept) end(now, true);
    else {
      const waitMs = Math.min(config.probeTimeoutMs, MAX_VERIFY_MS);
      const ask = (at: Millis): void => this.#ping(at, address, name, (then) => end(then, false));
      ask(now);
      deadlines.set(`move:${name}`, now + waitMs / 2, (half) => {
        ask(half);
        deadlines.set(`move:${name}`, half + waitMs / 2, (due) => end(due, true));
      });
    }
    return true;
  }

  /** The last known move of a member, which may be this node. */
  of(name: string): Moved | undefined {
    return name === this.#context.config.name ? this.#own : this.#accepted.get(name);
  }

  /** A node never answers its own ping, so an answer comes from another process. */
  #pingOwn(now: Millis, { address, name }: MemberFacts): void {
    this.#ping(now, address, name, () => {
      this.#isContested = true;
    });
  }
}

/** True if `earlier` describes the same process as `later`, at one of the addresses that the process has given up. */
function precedes(earlier: Claim, later: Claim, { since, from }: Moved): boolean {
  if (isLater(since, earlier.incarnation) || isLater(earlier.incarnation, later.incarnation)) return false;
  return earlier.facts.port === later.facts.port && from.some((addr) => equalBytes(addr, earlier.facts.addr));
}

function isIp({ length }: Uint8Array): boolean {
  return length === 4 || length === 16;
}
