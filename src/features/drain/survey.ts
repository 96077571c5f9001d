import type { DrainPeers } from '../../api/drain.ts';
import { LEGACY_DRAIN_WAIT_MS, NO_PEERS } from '../../api/drain.ts';
import { formatDuration } from '../../base/duration.ts';
import { listed } from '../../base/format.ts';
import { isAbsentEphemeral } from '../../events/ephemeral.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { DrainSurvey } from '../../feature-api/drain.ts';
import { type Answer, askEach } from '../../system/platform/ask.ts';
import type { DrainReply, SendDrainRequest } from './messages.ts';

/** Returns the members that are expected back, but have stopped or have not been seen since this agent started. */
export function stoppedMembers(
  members: readonly MemberInfo[],
  expectedBack: readonly MemberInfo[],
): string[] {
  const others = new Set(
    members.flatMap(({ name, status }) => (status === 'alive' || status === 'failed' ? [name] : [])),
  );
  return expectedBack.flatMap(({ name }) => (others.has(name) ? [] : [name])).sort();
}

/** Finds the balancers of the cluster for one run. Each member is asked once. */
export class Survey {
  readonly #send: SendDrainRequest;
  readonly #signal: AbortSignal;
  readonly #answers = new Map<string, Answer<DrainReply<'drain-survey'>>>();
  /** Serializes the updates, so that a caller never gets a result while members are still being asked. */
  #updates: Promise<void> = Promise.resolve();

  constructor(send: SendDrainRequest, signal: AbortSignal) {
    this.#send = send;
    this.#signal = signal;
  }

  /** Asks the alive members that have not been asked yet, and returns everything that is known so far. */
  async update(
    all: readonly MemberInfo[],
    expectedBack: readonly MemberInfo[],
    inherited = NO_PEERS,
  ): Promise<DrainSurvey> {
    const members = all.filter((member) => !isAbsentEphemeral(member));
    const unasked = (wanted: MemberInfo['status']): string[] =>
      members.flatMap(({ name, status }) => (status === wanted && !this.#answers.has(name) ? [name] : []));
    this.#updates = this.#updates.then(() =>
      askEach(this.#send, unasked('alive'), {
        topic: 'drain-survey',
        message: {},
        signal: this.#signal,
        onAnswer: (member, answer) => this.#answers.set(member, answer),
      }),
    );
    await this.#updates;
    this.#signal.throwIfAborted();
    const names = new Set([...members, ...expectedBack].map(({ name }) => name));
    for (const name of this.#answers.keys()) if (!names.has(name)) this.#answers.delete(name);
    const isIgnored = (name: string): boolean =>
      !this.#answers.has(name) && !inherited.balancers.includes(name);
    return this.#result(
      inherited,
      unasked('failed').filter(isIgnored),
      stoppedMembers(all, expectedBack).filter(isIgnored),
    );
  }

  #result(inherited: DrainPeers, failed: readonly string[], stopped: readonly string[]): DrainSurvey {
    const names: Record<Answer<never>['kind'], string[]> = { reply: [], legacy: [], silent: [] };
    let { dnsTtlMs } = inherited;
    for (const [member, answer] of this.#answers) {
      if (answer.kind !== 'reply' || answer.reply.isBalancer) names[answer.kind].push(member);
      if (answer.kind === 'reply') dnsTtlMs = Math.max(dnsTtlMs, answer.reply.dnsTtlMs);
    }
    const { legacy, silent } = names;
    const lost = inherited.balancers.filter((name) => !this.#answers.has(name));
    // A member that did not answer may be a balancer, so treat the member as a balancer that must confirm each drain.
    const balancers = [...names.reply, ...silent, ...lost].sort();
    const notes = [
      legacy.length > 0 &&
        `Each drain takes at least ${formatDuration(LEGACY_DRAIN_WAIT_MS)}, because Serf agents and programs that use the library cannot confirm a drain: ${listed(legacy.sort())}.`,
      silent.length > 0 &&
        `Each drain needs a confirmation from the members that did not answer, because they may be load balancers. These members are: ${listed(silent.sort())}.`,
      failed.length > 0 &&
        `Drains do not wait for failed members, so a load balancer on such a member may still send requests to a drained host. Failed members: ${listed([...failed].sort())}.`,
      stopped.length > 0 &&
        `Drains do not wait for stopped agents, so a load balancer on such a host may still send requests to a drained host. Stopped agents: ${listed(stopped)}.`,
      balancers.length + legacy.length === 0 &&
        !inherited.legacy &&
        "No member has a renderer, state handler, DNS server or Consul API that reacts to maintenance mode, so each drain waits only for the job's 'drain_wait'.",
    ].filter((note) => note !== false);
    return { peers: { balancers, legacy: inherited.legacy || legacy.length > 0, dnsTtlMs }, notes };
  }
}
