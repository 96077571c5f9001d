import { hostPort } from '../../base/address.ts';
import type { Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { MemberFacts } from '../delegate.ts';
import { tcpProbeRole } from '../exchange/stream-roles.ts';
import { isLive } from '../members/table.ts';
import { encodeIndirectPing, encodePing } from '../messages/messages.ts';
import type { FastFailureParts } from './fast-failure.ts';
import { pingFor } from './pings.ts';

/** This many concurrent suspicions suggest that more members have failed than the regular probes have found. */
const SUSPECT_TOGETHER = 3;
/**
 * The number of members that one round probes. If half of a cluster of any size fails, one round on every survivor
 * probes each failed member 8 times on average. A suspicion needs 3 suspecting nodes to reach its minimum timeout.
 */
const MAX_TARGETS = 16;
/** A node runs at most MAX_ROUNDS rounds within PERIOD_PROBES probe intervals. */
const MAX_ROUNDS = 2;
const PERIOD_PROBES = 30;
/** The number of direct pings to a member that does not answer. */
const TRIES = 4;
/** The number of relays that are asked to ping a member that has missed the first ping. */
const RELAYS = 3;
/** If a larger fraction of the probed members is silent, the fault is probably in this node's own network. */
const MAX_SILENT_SHARE = 0.8;

interface Probe {
  readonly target: MemberFacts;
  readonly incarnation: number;
  /** Direct and indirect pings have different sequence numbers, so that an ack shows which path works. */
  readonly seq: number;
  readonly relaySeq: number;
  isAcked: boolean;
  /** True if the member's host has accepted or refused a connection. */
  isHostUp: boolean;
  isRelayed: boolean;
  /** `asked` counts the requests that were sent to relays. `nacks` counts the relays that got no ack either. */
  asked: number;
  nacks: number;
}

/**
 * Probes many members at once when several members are suspect (memberlist.md 4.14). The regular prober tests one
 * member at a time, so it needs long to find and confirm all victims of a mass failure. A round only raises ordinary
 * suspicions, and needs stronger evidence for them than a regular probe does. It never changes the health score.
 */
export class ParallelProbes {
  readonly #context: SwimContext;
  readonly #parts: FastFailureParts;
  /** The probes of the running round. Empty between rounds. */
  #probes: readonly Probe[] = [];
  #roundsLeft = 0;
  #periodEndsAt = Number.NEGATIVE_INFINITY;

  constructor(context: SwimContext, parts: FastFailureParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /**
   * Starts a round if one is needed and allowed. Call this method once per probe interval. The intervals of different
   * nodes are not aligned, so the nodes do not all send at the same moment.
   */
  onInterval(now: Millis): void {
    const { config, members, awareness } = this.#context;
    if (members.counts.suspect < SUSPECT_TOGETHER || now < this.#periodEndsAt) return;
    // Without TCP, a slow member cannot be distinguished from a host that is down.
    if (!config.deaths.parallelProbes || config.disableTcpPings) return;
    if (this.#probes.length > 0 || awareness.isStrained(now)) return;
    this.#periodEndsAt = now + PERIOD_PROBES * config.probeIntervalMs;
    this.#roundsLeft = MAX_ROUNDS;
    this.#begin(now);
  }

  /** Handles a direct or relayed ack. Returns false if the ack does not belong to the running round. */
  ack(seq: number): boolean {
    const probe = this.#probes.find((each) => each.seq === seq || each.relaySeq === seq);
    if (probe === undefined) return false;
    if (probe.seq === seq) probe.isAcked = true;
    else probe.isRelayed = true;
    return true;
  }

  /** Records a nack, which means that a relay could not reach the member either. */
  nack(seq: number): void {
    const probe = this.#probes.find(({ relaySeq }) => relaySeq === seq);
    if (probe !== undefined) probe.nacks += 1;
  }

  /** The time between two pings. A round lasts at least as long as a regular probe, and leaves time for nacks. */
  get #stepMs(): Millis {
    const { probeIntervalMs, probeTimeoutMs } = this.#context.config;
    return Math.max(probeIntervalMs, 2 * probeTimeoutMs) / TRIES;
  }

  #begin(now: Millis): void {
    const { config, members, counters } = this.#context;
    const { acks } = this.#parts;
    // Suspect members are included, because their suspicions need confirmations.
    const targets = members.pick(
      MAX_TARGETS,
      (member) => isLive(member) && member.facts.name !== config.name,
    );
    this.#roundsLeft -= 1;
    this.#probes = targets.map(({ facts, incarnation }) => ({
      target: facts,
      incarnation,
      seq: acks.nextSeq(),
      relaySeq: acks.nextSeq(),
      isAcked: false,
      isHostUp: false,
      isRelayed: false,
      asked: 0,
      nacks: 0,
    }));
    counters.add('parallel-probes');
    this.#step(now, 0);
  }

  /** Pings the members that are still silent after `tries` pings, or ends the round. */
  #step(now: Millis, tries: number): void {
    const { config, awareness, deadlines } = this.#context;
    const silent = this.#probes.filter(({ isAcked, isHostUp }) => !isAcked && !isHostUp);
    if (silent.length === 0 || awareness.isStrained(now)) {
      this.#probes = [];
      return;
    }
    if (tries === TRIES) {
      this.#decide(now, silent);
      return;
    }
    for (const { target, seq } of silent)
      this.#parts.sender.send(target.address, encodePing(pingFor(config, target.name, seq)));
    if (tries === 1) this.#tryOtherPaths(silent, now + (TRIES - tries) * this.#stepMs);
    deadlines.set('parallel-probes', now + this.#stepMs, (due) => this.#step(due, tries + 1));
  }

  /**
   * Connects to each silent member, and asks relays to ping it. Only members that have just answered serve as relays,
   * because many other members may be down. They take turns, so that any relay with a working path is likely to be used.
   */
  #tryOtherPaths(silent: readonly Probe[], until: Millis): void {
    const { sender, streams } = this.#parts;
    const relays = this.#probes.filter(({ isAcked }) => isAcked);
    let turn = 0;
    for (const probe of silent) {
      const { name, address, addr, port } = probe.target;
      // The kernel answers a connection attempt however slow the agent is.
      const role = tcpProbeRole((_now, answer) => {
        probe.isHostUp = answer !== 'none';
      });
      streams.open(address, role, until);
      const ping = pingFor(this.#context.config, name, probe.relaySeq);
      probe.asked = Math.min(RELAYS, relays.length);
      for (const end = turn + probe.asked; turn < end; turn += 1) {
        const relay = relays[turn % relays.length] as Probe;
        sender.send(relay.target.address, encodeIndirectPing({ ...ping, target: addr, port, nack: true }));
      }
    }
  }

  #decide(now: Millis, silent: readonly Probe[]): void {
    const isOwnFault = silent.length > MAX_SILENT_SHARE * this.#probes.length;
    this.#probes = [];
    // A member that only a relay can reach indicates a broken link, and the other silent members may be behind it too.
    if (isOwnFault || silent.some(({ isRelayed }) => isRelayed)) {
      this.#context.counters.add('parallel-probes:discarded');
      return;
    }
    for (const probe of silent) if (probe.nacks > 0) this.#suspect(now, probe);
    if (this.#roundsLeft > 0) this.#begin(now);
  }

  #suspect(now: Millis, { target: { name, address }, incarnation, asked, nacks }: Probe): void {
    const { config, counters, trace } = this.#context;
    counters.add('parallel-probes:failed');
    trace?.note({
      level: 'INFO',
      source: 'memberlist',
      message: 'Suspect has failed, no acks received',
      text: `Suspect ${name} has failed, no acks received`,
      fields: { node: name, address: hostPort(address) },
    });
    const unanswered = { sent: true, asked, unreached: nacks, tcp: 'silent' } as const;
    this.#parts.membership.suspect(now, { name, incarnation, from: config.name, unanswered });
  }
}
