import { hostPort } from '../../base/address.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import type { Tally } from '../../base/counters.ts';
import type { DeadlineSlot } from '../../base/deadlines.ts';
import type { Address, Millis, StreamId } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { MemberFacts, SwimMember } from '../delegate.ts';
import type { Membership } from '../members/membership.ts';
import { isLive } from '../members/table.ts';
import { FEATURE, protocolMax } from '../members/versions.ts';
import { encodeIndirectPing, encodePing, encodeSuspect } from '../messages/messages.ts';
import type { Sender } from '../sender.ts';
import { type AckTable, pingFor } from './pings.ts';

/** A stall of this length is logged. Shorter stalls are common on a busy host, and appear only in the history. */
const LONG_STALL_MS = 2_000;

export interface ProberParts {
  readonly membership: Membership;
  readonly acks: AckTable;
  readonly sender: Sender;
  /** Starts a TCP ping. The ping's ack is reported to `streamContact`. */
  readonly openPingStream: (target: MemberFacts, seq: number, until: Millis) => StreamId;
  readonly abandonStream: (id: StreamId) => void;
  readonly onInterval: (now: Millis) => void;
  /** Called when a member fails a probe and is suspected. */
  readonly failed: (now: Millis, name: string) => void;
}

interface Probe {
  /**
   * The member being probed. The member's record stays valid for the whole round, because records are purged only
   * between rounds.
   */
  readonly member: SwimMember;
  readonly target: MemberFacts;
  readonly incarnation: number;
  readonly seq: number;
  readonly startedAt: Millis;
  /** The deadline of the probe round. The round lasts for one probe interval, scaled by the health score. */
  readonly endsAt: Millis;
  indirect: boolean;
  sendFailed: boolean;
  /** The number of relays asked to ping the member. */
  asked: number;
  expectedNacks: number;
  nacks: number;
  stream: StreamId | undefined;
  streamContact: boolean;
  streamRefused: boolean;
}

/** How this node still reaches a member that does not answer direct UDP pings: through relays, or only over TCP. */
export type Detour = 'others' | 'tcp';

/**
 * The maximum number of entries in `detours`. More entries would indicate a broken link between sites rather than
 * problems with individual members.
 */
const MAX_FALLBACK_PATHS = 1_024;

/**
 * SWIM's failure detector with Lifeguard's health-aware probing (memberlist.md 4.1–4.3). A probe starts with a direct
 * ping. If that ping fails, the prober tries indirect pings and a TCP ping. If those pings fail too, the prober
 * suspects the member. One probe runs at a time. If a probe outlasts its interval, the probes that are due in the
 * meantime are missed. At most one of the missed probes runs afterwards.
 */
export class Prober {
  /** Members that did not answer the last direct ping but were reached through relays or over TCP. */
  readonly detours = new Map<string, Detour>();
  readonly #context: SwimContext;
  readonly #parts: ProberParts;
  readonly #deadlines: Readonly<Record<'probe' | 'late' | 'over', DeadlineSlot>>;
  readonly #succeeded: Tally;
  #probe: Probe | undefined;
  #intervalMissed = false;
  #intervalAt: Millis = 0;

  constructor(context: SwimContext, parts: ProberParts) {
    const { deadlines, counters } = context;
    this.#context = context;
    this.#parts = parts;
    this.#deadlines = {
      probe: deadlines.slot((now) => this.#onInterval(now)),
      late: deadlines.slot(() => this.#ackLate()),
      over: deadlines.slot((now) => this.#over(now)),
    };
    this.#succeeded = counters.tally('probe:succeeded');
  }

  start(now: Millis): void {
    const { config, random } = this.#context;
    if (config.probeIntervalMs <= 0) return;
    this.#intervalAt = now + config.probeIntervalMs * (1 - random.float());
    this.#deadlines.probe.set(this.#intervalAt);
  }

  /** Probes the next member when the probe interval ends, unless the previous probe is still running. */
  #onInterval(now: Millis): void {
    const { config } = this.#context;
    if (now >= this.#intervalAt) {
      const next = this.#intervalAt + config.probeIntervalMs;
      this.#intervalAt = next > now ? next : now + config.probeIntervalMs;
    }
    this.#deadlines.probe.set(this.#intervalAt);
    this.#pruneDetours();
    this.#parts.onInterval(now);
    if (this.#probe === undefined) this.#probeNext(now);
    else this.#intervalMissed = true;
  }

  /** Removes the detours of members that have died or left, because no probe will update these entries. */
  #pruneDetours(): void {
    for (const name of this.detours.keys()) {
      const member = this.#context.members.get(name);
      if (member === undefined || !isLive(member)) this.detours.delete(name);
    }
  }

  /** Sends indirect pings and a TCP ping after the direct ping has timed out. */
  #ackLate(): void {
    const probe = this.#probe;
    if (probe === undefined || probe.indirect) return;
    const { config, members, counters, trace } = this.#context;
    const { sender, openPingStream } = this.#parts;
    probe.indirect = true;
    this.#deadlines.late.cancel();
    counters.add('probe:indirect');
    trace?.note({
      level: 'DEBUG',
      source: 'memberlist',
      message: 'Failed UDP ping',
      text: `Failed UDP ping: ${probe.target.name} (${probe.sendFailed ? 'not sent' : 'timeout reached'})`,
      fields: { node: probe.target.name },
    });
    const { name } = probe.target;
    const relays = members.pick(config.indirectChecks, (member) => {
      return member.status === 'alive' && member.facts.name !== config.name && member.facts.name !== name;
    });
    probe.asked = relays.length;
    for (const relay of relays) {
      const nack = config.lifeguard.localHealth && protocolMax(relay.facts.vsn) >= FEATURE.nack;
      if (nack) probe.expectedNacks += 1;
      const { addr: target, port } = probe.target;
      const request = { ...pingFor(config, name, probe.seq), target, port, nack };
      sender.sendWithBroadcasts(relay.facts.address, encodeIndirectPing(request));
    }
    if (!config.disableTcpPings && protocolMax(probe.target.vsn) >= FEATURE.tcpPing) {
      probe.stream = openPingStream(probe.target, probe.seq, probe.endsAt);
    }
  }

  /** Handles an ack for a probe. Returns false if the ack does not match the current probe. */
  ack(now: Millis, seq: number, payload: Uint8Array | null, digest?: Uint8Array): boolean {
    const probe = this.#probe;
    if (probe === undefined || probe.seq !== seq) return false;
    if (!probe.indirect) {
      const rttMs = Math.max(0, now - probe.startedAt);
      const { member } = probe;
      this.#context.counters.metrics?.sample('reeve.rtt', rttMs);
      this.#context.delegate.notice(now, { type: 'rtt', member, rttMs, payload: payload ?? NO_BYTES });
    }
    this.#succeed(now, probe);
    if (digest) this.#context.delegate.compareDigest?.(now, probe.target.name, digest);
    return true;
  }

  /** Records a nack: a relay responded but could not reach the target, so this node's network is probably working. */
  nack(seq: number): void {
    if (this.#probe?.seq === seq) this.#probe.nacks += 1;
  }

  /** Records the ack of a TCP ping. The ack is evaluated at the end of the probe round. */
  streamContact(seq: number): void {
    if (this.#probe?.seq === seq) this.#probe.streamContact = true;
  }

  /** The TCP ping failed. A refusal means that the host is up but no process listens on the port. */
  streamFailed(seq: number, isRefused: boolean): void {
    if (this.#probe?.seq === seq) this.#probe.streamRefused = isRefused;
  }

  /**
   * Handles a datagram that could not be sent. If the datagram was the probe's ping, no direct ack will arrive, but
   * relays may still reach the member (memberlist.md 4.2, 8 #20).
   */
  undeliverable(to: Address): void {
    const probe = this.#probe;
    if (probe === undefined || probe.indirect) return;
    const { ip, port } = probe.target.address;
    if (to.ip !== ip || to.port !== port) return;
    probe.sendFailed = true;
    this.#ackLate();
  }

  /** Ends a round that received no ack. */
  #over(now: Millis): void {
    const probe = this.#probe;
    if (probe === undefined) return;
    const { awareness, config, counters, trace } = this.#context;
    const { name } = probe.target;
    if (probe.streamContact) {
      const peer = hostPort(probe.target.address);
      counters.add('drop:udp-blocked');
      trace?.note({
        level: 'WARN',
        source: 'memberlist',
        message: 'Was able to connect over TCP but UDP probes failed, network may be misconfigured',
        text:
          `Was able to connect to ${name} over TCP but UDP probes failed, network may be misconfigured: ` +
          `allow UDP traffic to and from ${peer}`,
        fields: { node: name, address: peer },
      });
      this.#succeed(now, probe, 'tcp');
      return;
    }
    if (probe.expectedNacks === 0) awareness.apply(1);
    else awareness.apply(Math.max(0, probe.expectedNacks - probe.nacks));
    counters.add('probe:failed');
    trace?.note({
      level: 'INFO',
      source: 'memberlist',
      message: 'Suspect has failed, no acks received',
      text: `Suspect ${name} has failed, no acks received`,
      fields: { node: name, address: hostPort(probe.target.address) },
    });
    this.#finish(now, probe);
    this.detours.delete(name);
    const { asked, nacks: unreached, sendFailed, stream, streamRefused, incarnation } = probe;
    const streamResult = streamRefused ? 'refused' : 'silent';
    const tcp = stream === undefined ? undefined : streamResult;
    const unanswered = { sent: !sendFailed, asked, unreached, tcp } as const;
    this.#parts.membership.suspect(now, { name, incarnation, from: config.name, unanswered });
    this.#parts.failed(now, name);
  }

  /**
   * Handles a timer that fired late. A delay of more than a probe interval worsens the health score as much as a missed
   * nack does (memberlist.md 4.3).
   */
  lagged(now: Millis, lateMs: Millis): void {
    const { config, counters, awareness, onFinding, trace } = this.#context;
    counters.metrics?.sample('reeve.late', lateMs);
    awareness.late(now, lateMs);
    if (lateMs >= LONG_STALL_MS)
      trace?.note({
        level: 'WARN',
        source: 'agent',
        message: 'This agent was stalled',
        text:
          `This agent was stalled for ${(lateMs / 1_000).toFixed(1)}s, so other members may have declared it failed: ` +
          'check whether the host is overloaded, is swapping or was paused',
        fields: { stalled_ms: Math.round(lateMs) },
      });
    if (lateMs <= config.probeIntervalMs) return;
    counters.add('probe:lagged');
    awareness.apply(1);
    onFinding?.({ type: 'stalled', lateMs });
  }

  #probeNext(now: Millis): void {
    const { config, members, awareness, counters } = this.#context;
    const { acks, sender } = this.#parts;
    this.#intervalMissed = false;
    const record = members.nextProbe(config.name, now, config.gossipToTheDeadTimeMs);
    if (record === undefined) return;
    const seq = acks.nextSeq();
    const { facts: target, incarnation } = record;
    // Indirect pings, TCP pings and suspicions would add to an overload, so a starved node waits longer for the ack.
    const timeoutFactor = 1 + (config.awarenessMaxMultiplier - 1) * awareness.starvation(now);
    const endsAt =
      now + Math.max(awareness.scale(config.probeIntervalMs), timeoutFactor * config.probeIntervalMs);
    if (awareness.score > 0) counters.metrics?.count('memberlist.degraded.probe', 1);
    this.#probe = {
      member: record,
      target,
      incarnation,
      seq,
      startedAt: now,
      endsAt,
      indirect: false,
      sendFailed: false,
      asked: 0,
      expectedNacks: 0,
      nacks: 0,
      stream: undefined,
      streamContact: false,
      streamRefused: false,
    };
    this.#deadlines.late.set(now + timeoutFactor * config.probeTimeoutMs);
    this.#deadlines.over.set(endsAt);
    const ping = encodePing({
      ...pingFor(config, target.name, seq),
      digest: this.#context.delegate.digest?.(now),
    });
    if (record.status === 'suspect' && config.lifeguard.buddySystem) {
      const suspect = encodeSuspect({ incarnation, node: target.name, from: config.name });
      sender.sendTogether(target.address, [ping, suspect], protocolMax(target.vsn));
    } else {
      sender.sendWithBroadcasts(target.address, ping);
    }
  }

  #succeed(now: Millis, probe: Probe, detour: Detour = 'others'): void {
    const { name } = probe.target;
    if (!probe.indirect) this.detours.delete(name);
    else if (this.detours.size < MAX_FALLBACK_PATHS) this.detours.set(name, detour);
    if (!probe.sendFailed) this.#context.awareness.apply(-1);
    this.#succeeded.add();
    this.#finish(now, probe);
  }

  #finish(now: Millis, probe: Probe): void {
    const deadlines = this.#deadlines;
    this.#context.counters.metrics?.sample('memberlist.probeNode', now - probe.startedAt);
    this.#probe = undefined;
    deadlines.late.cancel();
    deadlines.over.cancel();
    if (probe.stream !== undefined) this.#parts.abandonStream(probe.stream);
    if (this.#intervalMissed) deadlines.probe.set(now);
  }
}
