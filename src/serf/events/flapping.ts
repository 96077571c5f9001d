import { formatDuration } from '../../base/duration.ts';
import type { Millis } from '../../base/machine.ts';
import type { MemberEvent, MemberInfo } from '../../events/event.ts';
import type { SerfContext } from '../context.ts';

/**
 * If more than this fraction of the members are flapping, the problem lies with the network or with this node, not with
 * those members. The suppressed events of the flapping members are then released.
 */
const FEW_SHARE = 0.2;
/**
 * The maximum number of members that are tracked for flapping. Only a network partition makes more members fail at
 * once.
 */
const MAX_WATCHED = 1_024;
/** After this many probe intervals without any incoming message, this node assumes that it is isolated. */
const SILENT_PROBES = 2;

/** A member that recently failed, or recently returned after a failure. */
interface Watched {
  /** The member as reported in its last event. */
  member: MemberInfo;
  isUp: boolean;
  /**
   * True if the member was alive while its events were suppressed, so a member listing may have shown the member as alive.
   */
  wasSeen: boolean;
}

/**
 * Suppresses the events of flapping members (serf.md 15.4). If a member fails, returns and fails again, its next join
 * event is suppressed until the member has been alive for `steadyMs`. The member table always shows the current status.
 */
export class FlappingMembers {
  readonly #context: SerfContext;
  readonly #sink: (now: Millis, event: MemberEvent) => void;
  readonly #watched = new Map<string, Watched>();
  readonly #suppressed = new Set<string>();

  /** @param sink gets the events that are not suppressed, in order */
  constructor(context: SerfContext, sink: (now: Millis, event: MemberEvent) => void) {
    this.#context = context;
    this.#sink = sink;
  }

  /** The members whose events are suppressed. Subscribers still see these members as failed. */
  get suppressed(): ReadonlySet<string> {
    return this.#suppressed;
  }

  /** Emits an event about a single member, or suppresses the event if the member is flapping. Runs before coalescing. */
  accept(now: Millis, event: MemberEvent): void {
    const { type, members } = event;
    const [member] = members;
    if (member === undefined) return;
    const isOver = type === 'member-leave' || type === 'member-reap';
    if (isOver) this.#forget(member.name);
    if (this.#suppressed.has(member.name)) this.#context.counters.add('flapping:held');
    else this.#sink(now, event);
    if (!isOver) this.#follow(now, member, type !== 'member-failed');
  }

  /**
   * Stops treating a member as flapping. If the member's events were suppressed, emits the member's current status where
   * needed.
   */
  release(now: Millis, name: string): void {
    const watched = this.#suppressed.has(name) ? this.#watched.get(name) : undefined;
    this.#forget(name);
    if (watched === undefined) return;
    const { member, isUp, wasSeen } = watched;
    if (isUp || wasSeen) this.#sink(now, { type: isUp ? 'member-join' : 'member-failed', members: [member] });
  }

  #follow(now: Millis, member: MemberInfo, isUp: boolean): void {
    const { config, deadlines } = this.#context;
    const { name } = member;
    const before = this.#watched.get(name);
    if (before === undefined && (isUp || config.steadyMs === 0 || this.#watched.size >= MAX_WATCHED)) return;
    if (before?.isUp === isUp) {
      before.member = member;
      return;
    }
    const isSuppressed = this.#suppressed.has(name);
    this.#watched.set(name, { member, isUp, wasSeen: isSuppressed });
    const forMs = isUp ? config.steadyMs : config.flapTimeoutMs;
    deadlines.set(`flapping:${name}`, now + forMs, (due) => this.release(due, name));
    if (isUp && isSuppressed) this.#suppress(now, name);
    if (!isUp && before !== undefined) this.#failedAgain(now, name);
  }

  /**
   * Starts suppressing a member's events after a repeated failure, and probes the member's host over TCP. If the host
   * accepts or refuses the connection, the network works, so the failure was only a stopped process. In that case, the
   * member's events are no longer suppressed.
   */
  #failedAgain(now: Millis, name: string): void {
    const { swim, config } = this.#context;
    const address = swim.members.get(name)?.facts.address;
    const silentMs = now - (swim.members.heardAt ?? Number.NEGATIVE_INFINITY);
    if (address === undefined || silentMs > SILENT_PROBES * config.swim.probeIntervalMs) return;
    this.#suppressed.add(name);
    swim.probeTcp(now, address, (at) => this.release(at, name));
  }

  #suppress(now: Millis, name: string): void {
    const { swim, config } = this.#context;
    if (this.#suppressed.size > Math.max(1, FEW_SHARE * swim.members.size)) {
      for (const each of [...this.#suppressed]) this.release(now, each);
      return;
    }
    const text = `${name} is flapping: handlers are notified that the member is back only after it has stayed alive for ${formatDuration(config.steadyMs)}`;
    this.#context.log('WARN', 'Member is flapping', text, { member: name });
  }

  #forget(name: string): void {
    this.#suppressed.delete(name);
    if (this.#watched.delete(name)) this.#context.deadlines.cancel(`flapping:${name}`);
  }
}
