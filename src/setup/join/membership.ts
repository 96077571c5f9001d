// Checks that a joining host can have its name, and waits until the cluster lists and reaches the host.

import { hostPort } from '../../base/address.ts';
import { messageOf } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import { fixable, warn } from '../../base/message.ts';
import { nameWord } from '../../base/text.ts';
import { explained } from '../../servers/rpc/client/advice.ts';
import type { AgentClient } from '../../servers/rpc/client/client.ts';
import { ifSupported } from '../../servers/rpc/client/if-supported.ts';
import { sleep } from '../../system/timers.ts';
import { joinedLine } from '../admission/command-line.ts';
import type { SetupContext } from '../context.ts';
import { type AgentState, addressOf, type Host, POLL_MS } from '../host/host.ts';
import type { AddressPlan } from '../plan/advertise-address.ts';
import { type Answer, type Credentials, probe } from './probe.ts';
import { warnOfSharedAddress } from './running-agent-warnings.ts';

const MAX_JOIN_MS = 15_000;
const MAX_OTHER_MEMBERS = 4;
const MAX_NAMESAKE_MS = 1_000;
/** Covers the detection of a failure and the default `dead_node_reclaim_time`. */
const MAX_RESERVED_MS = 120_000;
/** Each probe makes a member send its whole state. */
const SLOW_POLL_MS = 1_000;
/** TCP may just have been faster, so UDP gets this long before it counts as blocked. */
const MAX_UDP_DELAY_MS = 3_000;
const OPEN_PORT = "Open the gossip port for TCP and UDP in this host's firewall.";
const OTHER_ADDRESS = 'To use another address, repeat this command with -iface NAME or -advertise ADDRESS.';

export class Membership {
  readonly #credentials: Credentials;
  readonly #context: SetupContext;
  readonly #refusesMerge: boolean;
  #answer: Answer;
  #reservedSince: number | undefined;

  constructor(credentials: Credentials, answer: Answer, context: SetupContext, refusesMerge = false) {
    this.#refusesMerge = refusesMerge;
    this.#credentials = credentials;
    this.#answer = answer;
    this.#context = context;
  }

  /** Reports another running agent that has this host's name or address, which is common among cloned machines. */
  async checkName(
    { config, launch }: Host,
    agent: AgentState | undefined,
    { ip, port }: AddressPlan,
  ): Promise<void> {
    const name = agent?.name ?? config.nodeName;
    const self = agent?.self && hostPort(addressOf(agent.self));
    const alive = [...this.#answer.members].flatMap(([name, member]) =>
      member.state === 'alive' ? { name, ...member } : [],
    );
    if (ip !== undefined) warnOfSharedAddress({ name, address: { ip, port } }, alive, this.#context);
    for (;;) {
      const { address, state } = this.#answer.members.get(name) ?? {};
      if (address === undefined || state === 'failed' || hostPort(address) === self) return;
      if (await this.#answers(address)) {
        const problem = `The member at ${hostPort(address)} already has the name '${name}', and names must be unique`;
        if (launch.isService)
          throw fixable(
            `${problem}. Nothing was changed.`,
            'Change the host name or set node_name, and repeat this command.',
          );
        // An operator who starts the agent by hand can still pass another name.
        warn(this.#context, `${problem}.`, 'Start this agent with -node=NAME.');
        return;
      }
      if (!launch.isService || address.ip === ip) return;
      // An agent that starts before its predecessor's failure is detected can lose the vote on the name, and exit.
      await this.#waitForName(name, address);
      await this.#refresh(name);
    }
  }

  /**
   * Joins through the member that answered. Resolves when a member lists this agent and has reached its address.
   * @param timeoutMs extends the wait for a member that accepts the join
   */
  async awaitListing(client: AgentClient, timeoutMs: number): Promise<void> {
    const name = (await client.stats()).get('agent')?.get('name') ?? '';
    let giveUpAt = performance.now() + MAX_JOIN_MS;
    for (let round = 0; ; round += 1) {
      const live = (await client.members()).filter(({ status }) => status === 'alive');
      const [own = ''] = live
        .filter((member) => member.name === name)
        .map((member) => hostPort(addressOf(member)));
      await this.#refresh(name);
      const { address, members } = this.#answer;
      const listed = members.get(name);
      const isHere = listed !== undefined && hostPort(listed.address) === own;
      if (isHere && (await this.#isAccepted(client, own, listed.state, live.length))) {
        await this.#finishJoin(client, { name, own, liveCount: live.length }, timeoutMs);
        return;
      }
      if (listed !== undefined && !isHere) {
        if (listed.state === 'alive') await this.#refuseRunningNamesake(name, listed.address, round);
        await this.#waitForName(name, listed.address);
        giveUpAt = performance.now() + MAX_JOIN_MS;
        if (listed.state !== 'failed') continue;
      } else if (performance.now() > giveUpAt) {
        throw fixable(
          `The agent is running, but has not joined: the member at ${hostPort(address)} does not list its advertised address ${own}.`,
          "Check 'cidrs_allowed' on that member.",
          OTHER_ADDRESS,
        );
      } else if (round > 0) await sleep(round < 3 ? POLL_MS : SLOW_POLL_MS);
      giveUpAt += await this.#join(client, name, timeoutMs);
    }
  }

  /** Completes and reports the join of a host that the cluster has accepted at the address `own`. */
  async #finishJoin(
    client: AgentClient,
    { name, own, liveCount }: { readonly name: string; readonly own: string; readonly liveCount: number },
    timeoutMs: number,
  ): Promise<void> {
    // Until its next state sync, the agent's health would still report the reserved name.
    if (this.#reservedSince !== undefined) await this.#join(client, name, timeoutMs);
    await this.#warnIfBlocked(client, own);
    this.#context.out.line(joinedLine(name, liveCount));
  }

  /** Throws if another agent with this host's name still answers at `address` after the first three rounds. */
  async #refuseRunningNamesake(name: string, address: Address, round: number): Promise<void> {
    const isRunning = await this.#answers(address);
    if (isRunning && round > 2)
      throw fixable(
        `The agent is running, but has not joined: the name '${name}' is already used by ${hostPort(address)}.`,
        'Start this agent under another name, or stop the other agent.',
      );
  }

  /** For a host that a member lists in `state`. Waits until a member has reached the host, unless it is its own seed. */
  async #isAccepted(client: AgentClient, own: string, state: string, liveCount: number): Promise<boolean> {
    if (hostPort(this.#answer.address) !== own) {
      if (liveCount <= 1) return false;
      await this.#awaitPing(client, own);
    }
    return state === 'alive';
  }

  /** Retries, because the member may be restarting. Returns the time that the failed attempts took. */
  async #join(client: AgentClient, name: string, timeoutMs: number): Promise<number> {
    const began = performance.now();
    for (let lostMs = 0; ; lostMs = performance.now() - began) {
      try {
        await client.join([hostPort(this.#answer.address)], false, () => {}, this.#refusesMerge);
        return lostMs;
      } catch (error) {
        if (lostMs > Math.max(MAX_JOIN_MS, timeoutMs))
          throw fixable(
            `The agent is running, but has not joined: ${messageOf(error).trim().replace(/\s+/g, ' ')}.`,
            'Repeat this command when a member is reachable.',
          );
      }
      // Fails if the local agent has stopped, in which case no retry can help.
      await explained('Error joining the cluster', client.stats());
      await sleep(SLOW_POLL_MS);
      await this.#refresh(name);
    }
  }

  async #awaitPing(client: AgentClient, own: string): Promise<void> {
    const began = performance.now();
    for (;;) {
      const { reachedOver } = await client.call('join-info');
      if (reachedOver.includes('udp')) return;
      const waitedMs = performance.now() - began;
      if (reachedOver.includes('tcp') && waitedMs > MAX_UDP_DELAY_MS) {
        warn(
          this.#context,
          `the members reach ${own} only over TCP, so gossip is slow.`,
          'Open the gossip port for UDP in both directions.',
        );
        return;
      }
      if (waitedMs > MAX_JOIN_MS)
        throw fixable(
          `The agent is running, but no member can reach its advertised address ${own}, so the cluster treats this host as failed.`,
          OPEN_PORT,
          OTHER_ADDRESS,
        );
      await sleep(POLL_MS);
    }
  }

  async #warnIfBlocked(client: AgentClient, own: string): Promise<void> {
    if (!(await ifSupported(client.call('dial-back')))?.isBlocked) return;
    warn(
      this.#context,
      `no member can open a connection to ${own}, so jobs, drains and health reports do not reach this host.`,
      OPEN_PORT,
    );
  }

  async #waitForName(name: string, address: Address): Promise<void> {
    const problem = `The name '${name}' is still reserved for ${hostPort(address)}`;
    if (this.#reservedSince === undefined)
      this.#context.out.line(
        `${problem}. Waiting until the cluster releases it, which usually takes 30 seconds.`,
      );
    this.#reservedSince ??= performance.now();
    if (performance.now() - this.#reservedSince > MAX_RESERVED_MS)
      throw fixable(
        `${problem}, so this host has not joined.`,
        `To check on a member that the former host is down, run 'reeve why ${nameWord(name)}'.`,
        'Then repeat this command.',
      );
    await sleep(SLOW_POLL_MS);
  }

  async #answers(address: Address): Promise<boolean> {
    return !Array.isArray(await probe({ ...this.#credentials, addresses: [address] }, MAX_NAMESAKE_MS));
  }

  /** Asks the same member again, or others if it has just gone. If none answers, the following join reports that. */
  async #refresh(self: string): Promise<void> {
    const { address, members } = this.#answer;
    const others = [...members].flatMap(([name, member]) =>
      name !== self && member.state === 'alive' ? [member.address] : [],
    );
    let result = await probe({ ...this.#credentials, addresses: [address] });
    if (Array.isArray(result))
      result = await probe({ ...this.#credentials, addresses: others.slice(0, MAX_OTHER_MEMBERS) });
    // An outdated entry for this host must not count as proof that it has joined.
    const rest = new Map([...members].filter(([name]) => name !== self));
    this.#answer = Array.isArray(result) ? { ...this.#answer, members: rest } : result;
  }
}
