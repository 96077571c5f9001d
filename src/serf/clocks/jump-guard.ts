import { hostPort } from '../../base/address.ts';
import type { LamportTime } from '../../base/lamport-time.ts';
import type { Address, Millis } from '../../base/machine.ts';
import type { StateSource, SwimMember } from '../../swim/delegate.ts';
import type { SerfContext } from '../context.ts';
import type { ClockName } from './lamport.ts';

/** Members are asked for their clocks no more often than this. */
const ASK_EVERY_MS = 1_000;
/** How long a list of members by address serves: a stranger's thousands of packets must not have all members searched for each. */
const LIST_MS = 200;

/**
 * The last time a clock follows. There is room above it for any cluster to go on counting, and a little for a node that
 * joins one which was led up to here.
 */
const LAST_FOLLOWED: LamportTime = 1n << 63n;
const CLOCK_HEADROOM: bigint = 1n << 62n;

/**
 * Times far ahead of our clocks. One such message would have all clocks leap, and with them silence whoever did not hear of
 * it; at the end of all numbers, everybody. So it is dropped, and told. But agents of Serf's believe it, and from then on
 * hear nobody who counts from lower: so a member that passes it on is asked where its clock is, and the answer is followed.
 */
export class ClockJumpGuard {
  readonly #context: SerfContext;
  readonly #onJump: (clock: ClockName) => void;
  #askFrom: Millis = Number.NEGATIVE_INFINITY;
  /** Live members by address, as they were at `#listedAt`. */
  #names: ReadonlyMap<string, string> = new Map();
  #listedAt: Millis = Number.NEGATIVE_INFINITY;

  /** @param leaping called before a clock of ours leaps */
  constructor(context: SerfContext, onJump: (clock: ClockName) => void) {
    this.#context = context;
    this.#onJump = onJump;
  }

  /** Tells of a message from far ahead, which is dropped, and asks who passed it on for its clock. */
  refuse(
    now: Millis,
    clock: ClockName,
    ltime: LamportTime,
    { what, from }: { readonly what: string; readonly from: Address },
  ): void {
    this.#report(clock, ltime, `${what} from ${hostPort(from)}`);
    if (now >= this.#askFrom) this.#ask(now, this.#gossiper(now, from));
  }

  /** Takes the last time of a peer's clock; true when ours is not far behind it then. */
  follow(now: Millis, name: ClockName, last: LamportTime, from: StateSource, isNew: boolean): boolean {
    const clock = this.#context.clocks[name];
    const isFar = !clock.reaches(last);
    const limit = isNew ? BigInt(LAST_FOLLOWED) + CLOCK_HEADROOM : LAST_FOLLOWED;
    if (isFar && (!from.isAsked || last > limit)) {
      this.#report(name, last, `state of ${hostPort(from.address)}`);
      if (!from.isAsked) this.#ask(now, this.#caller(now, from.address));
      return false;
    }
    if (isFar) {
      this.#onJump(name);
      const text = `${name} clock leaps from ${clock.time} to ${last}, where ${hostPort(from.address)} is`;
      this.#context.log('INFO', 'a clock leaps', text, { clock: name, from: from.address.ip });
    }
    clock.witness(last);
    return true;
  }

  /** Times of a peer's state that its own clock does not explain. */
  unexplained(count: number, from: StateSource): void {
    if (count === 0) return;
    const where = hostPort(from.address);
    this.#context.counters.add('drop:time-far-ahead', count);
    const message = 'ignored times far ahead';
    const text = `${message} of the sender's own clock: ${count} in the state of ${where}`;
    this.#context.log('WARN', message, text, { from: from.address.ip });
  }

  #report(clock: ClockName, ltime: LamportTime, what: string): void {
    const { counters, clocks } = this.#context;
    counters.add('drop:time-far-ahead');
    const ours = clocks[clock].time;
    const message = 'ignored a time far ahead';
    this.#context.log('WARN', message, `${message}: ${what} says ${ltime}, the ${clock} clock is at ${ours}`);
  }

  /** Exchanges states with a member, to learn where its clock is. */
  #ask(now: Millis, target: SwimMember | undefined): void {
    const { swim, operations, isStaying } = this.#context;
    if (target === undefined || now < this.#askFrom || !isStaying) return;
    this.#askFrom = now + ASK_EVERY_MS;
    const { address, name } = target.facts;
    const id = operations.begin(() => {});
    swim.join(now, id, [{ address, label: `${name}/${hostPort(address)}` }]);
  }

  #others(): SwimMember[] {
    const { swim, self } = this.#context;
    return [...swim.members.values()].filter(
      ({ facts, status }) => status === 'alive' && facts.name !== self,
    );
  }

  /** Who gossips from an address. */
  #gossiper(now: Millis, from: Address): SwimMember | undefined {
    if (now >= this.#listedAt + LIST_MS) {
      this.#names = new Map(this.#others().map(({ facts }) => [hostPort(facts.address), facts.name]));
      this.#listedAt = now;
    }
    const name = this.#names.get(hostPort(from));
    return name === undefined ? undefined : this.#context.swim.members.get(name);
  }

  /** Who may have opened a stream: its port says nothing, and its address may be another of the same host. */
  #caller(now: Millis, { ip }: Address): SwimMember | undefined {
    const others = this.#others();
    const there = others.filter(({ facts }) => facts.address.ip === ip);
    const candidates = there.length > 0 ? there : others;
    if (candidates.length === 0) return undefined;
    return (
      candidates.find(({ since }) => since === now) ??
      candidates[this.#context.random.below(candidates.length)]
    );
  }
}
