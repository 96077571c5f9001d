import type { Millis, OperationId } from '../../../src/base/machine.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Outcome } from '../../../src/serf/effects.ts';
import { Snapshot } from '../../../src/serf/snapshot/snapshot.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { Complain } from '../checks/check.ts';
import type { QueryCheck } from '../checks/messages.ts';
import { hasConverged } from '../converged.ts';
import { historyOf } from './history.ts';
import { keyOf } from './keys.ts';
import { changeKeys, forceLeave } from './operators.ts';
import type { Scenario } from './scenario.ts';
import type { Stage } from './stage.ts';
import { flood, quickNews, streamFromAll, trickle } from './trials/eager-push.ts';
import { flippingLink, healedPartition } from './trials/links.ts';
import { movesAfterLeaving } from './trials/move.ts';
import {
  confirmedDeath,
  falseAccusation,
  jumpGuard,
  loneAccuser,
  provenDeath,
  quietNetwork,
  quietQueues,
  sameView,
} from './trials/steady-state.ts';
import { massDeath, returnThroughStranger } from './trials/suspicion-repeats.ts';

/** Snapshot lines reach the disk within half a second. */
const FLUSHED_MS = 600;
/**
 * Operators retry a key change that some members did not confirm. The local profile transmits each message
 * twice, so a query usually misses one of nine nodes. A removal needs two consecutive queries that reach
 * every node.
 */
const KEY_TRIES = 60;
/** How long an operator waits for an outcome. Gossip in an idle cluster takes only a second or two. */
const OUTCOME_MS = 60_000;
const LOOK_EVERY_MS = 250;
/** The time for a false force-leave to reach most members, before their views are checked. */
const SLANDER_SPREAD_MS = 5_000;
/** A trial that takes as long as all others combined runs for only one in this many seeds. */
const COSTLY_EVERY = 8;

export interface FinaleParts {
  readonly scenario: Scenario;
  readonly stage: Stage;
  readonly queries: QueryCheck;
  readonly random: Random;
  readonly outcomes: ReadonlyMap<OperationId, Outcome>;
  /** The time allowed for push/pull to deliver the updates that gossip missed. */
  readonly toldMs: Millis;
  readonly boundMs: Millis;
  readonly complain: (check: string) => Complain;
}

/** The reach of a query after the faults. Gossip may miss a member, and queries are not retried. */
export interface Reached {
  asked: number;
  answered: number;
}

/** Checks the operations that must work once the faults have ended and the cluster has converged. */
export class FinaleRun {
  readonly #parts: FinaleParts;
  readonly reached: Reached = { asked: 0, answered: 0 };

  constructor(parts: FinaleParts) {
    this.#parts = parts;
  }

  run(): void {
    const { scenario, stage } = this.#parts;
    this.#message();
    this.#snapshots();
    const parts = new Set(scenario.finale);
    if (parts.has('events')) this.#events();
    if (parts.has('rotate') && scenario.encrypted && scenario.protocols.every((version) => version >= 4))
      this.#rotate();
    if (parts.has('restart')) this.#restart();
    if (parts.has('slander') && stage.wanted.length > 1) this.#slander();
    if (parts.has('move') && stage.wanted.length > 3) this.#move();
    if (parts.has('leave') && stage.wanted.length > 2) this.#leave();
    sameView(this.#parts);
    quickNews(this.#parts);
    if (scenario.seed % COSTLY_EVERY === 2) trickle(this.#parts);
    if (scenario.seed % COSTLY_EVERY === 3) streamFromAll(this.#parts);
    jumpGuard(this.#parts);
    falseAccusation(this.#parts);
    provenDeath(this.#parts);
    loneAccuser(this.#parts);
    healedPartition(this.#parts);
    if (scenario.seed % COSTLY_EVERY === 0) flippingLink(this.#parts);
    if (scenario.seed % COSTLY_EVERY === 3) returnThroughStranger(this.#parts);
    massDeath(this.#parts);
    confirmedDeath(this.#parts);
    if (scenario.seed % COSTLY_EVERY === 1) flood(this.#parts);
    quietQueues(this.#parts);
    quietNetwork(this.#parts);
  }

  /** A user event reaches every member, and a query is answered. */
  #message(): void {
    const { stage, queries } = this.#parts;
    const nodes = stage.wanted;
    const teller = this.#pick(nodes);
    const name = stage.tell(teller);
    const asker = this.#pick(nodes);
    const query = stage.ask(asker);
    this.#runUntil(`event ${name}`, 'event-reaches-all', this.#parts.toldMs, () =>
      nodes.filter((node) => wants(node, name, teller) && !hasHeard(node, name)).map((node) => node.name),
    );
    if (query === undefined) return;
    this.#wait(asker.serf.defaultQueryTimeoutMs);
    this.reached.asked += nodes.length;
    this.reached.answered += queries.responses(query);
  }

  /**
   * An event sent during the faults reaches every member that has been in the cluster since then, provided
   * that its sender has been too.
   */
  #events(): void {
    const { stage } = this.#parts;
    const since = new Map(stage.wanted.map((node) => [node.name, metOthersAt(node)]));
    const pending = stage.told.filter(({ node, at }) => (since.get(node) ?? Number.POSITIVE_INFINITY) <= at);
    this.#runUntil('events of the chaos', 'event-reaches-all', this.#parts.toldMs, () =>
      pending.flatMap(({ name, node, at }) =>
        stage.wanted
          .filter((each) => (since.get(each.name) ?? Number.POSITIVE_INFINITY) <= at && !hasHeard(each, name))
          .filter((each) => wants(each, name, stage.cluster.node(node)))
          .map((each) => `${each.name} of ${name}`),
      ),
    );
  }

  /** Each node's snapshot on disk lists every alive member. */
  #snapshots(): void {
    const { stage, complain } = this.#parts;
    this.#wait(FLUSHED_MS);
    for (const node of stage.wanted) {
      const snapshot = new Snapshot(false);
      for (const line of node.disk.lines(stage.cluster.world.now)) snapshot.apply(line);
      const known = new Set(snapshot.alive.map(({ name }) => name));
      const missing = node.alive().filter((name) => !known.has(name));
      if (missing.length > 0)
        complain('snapshot')(`the disk of ${node.name} does not name ${missing.join(', ')}`);
      const heard = lastHeard(node, stage.cluster.world.now - FLUSHED_MS);
      if (snapshot.lastTimes.event < heard)
        complain('snapshot')(
          `the disk of ${node.name} knows events up to ${snapshot.lastTimes.event}, it heard one of ${heard}`,
        );
    }
  }

  /** A node that restarts from its snapshot finds all members without an explicit join. */
  #restart(): void {
    const { stage } = this.#parts;
    const node = this.#pick(stage.wanted);
    node.crash();
    this.#wait(2_000);
    node.boot();
    this.#runUntil(`${node.name} after its restart`, 'restart', this.#parts.boundMs, () => dissenters(stage));
  }

  /** A live member refutes an operator's force-leave, and stays in the cluster (serf.md 8). */
  #slander(): void {
    const { stage, boundMs } = this.#parts;
    const victim = this.#pick(stage.wanted);
    const operator = this.#pick(stage.wanted.filter((node) => node !== victim));
    forceLeave(operator, victim.name);
    this.#wait(SLANDER_SPREAD_MS);
    this.#runUntil(`${victim.name}, wrongly declared gone`, 'slander', boundMs, () =>
      stage.wanted.flatMap((node) => {
        const status = node.members().find(({ name }) => name === victim.name)?.status;
        return status === 'alive' ? [] : [`${node.name} has it as ${status ?? 'unknown'}`];
      }),
    );
  }

  /** All members learn a member's new address, including those that missed the move. */
  #move(): void {
    const { stage, boundMs } = this.#parts;
    movesAfterLeaving(this.#parts);
    this.#runUntil('the move', 'move', boundMs, () => dissenters(stage));
    sameView({ ...this.#parts, toldMs: this.#parts.boundMs });
  }

  /** After a graceful leave, every member lists the node as left, and none lists it as failed. */
  #leave(): void {
    const { stage } = this.#parts;
    const leaver = this.#pick(stage.wanted);
    stage.leave(leaver);
    this.#runUntil(`${leaver.name} leaving`, 'left-not-failed', this.#parts.boundMs, () =>
      stage.wanted.flatMap((node) => {
        const status = node.members().find(({ name }) => name === leaver.name)?.status;
        return status === 'left' ? [] : [`${node.name} has it as ${status ?? 'unknown'}`];
      }),
    );
    // Gossip may miss a few members, which then detect the absence by probing. Most must receive the node's
    // own leave message.
    const deceived = stage.wanted.filter((node) => node.swim.members.get(leaver.name)?.status === 'dead');
    if (2 * deceived.length > stage.wanted.length) {
      const names = deceived.map((node) => node.name).join(' ');
      this.#parts.complain('left-not-failed')(`${leaver.name} left, and SWIM of ${names} holds it for dead`);
    }
  }

  /**
   * Installs a new key, makes it primary, and removes the old key. All members confirm each step, and none
   * fails.
   */
  #rotate(): void {
    const { stage, complain, scenario } = this.#parts;
    const before = failuresOf(stage.wanted);
    const [old, fresh] = [keyOf(scenario.seed, 0).base64, keyOf(scenario.seed, 2).base64];
    const operator = this.#pick(stage.wanted);
    const nodes = stage.wanted;
    this.#dismissFailed(operator);
    for (const [action, key] of [
      ['install', fresh],
      ['use', fresh],
      ['remove', old],
    ] as const) {
      if (!this.#changeKeys(operator, action, key)) {
        complain('key-rotation')(`${operator.name} could not ${action} a key in ${KEY_TRIES} tries`);
        return;
      }
      for (const node of nodes) this.#ring(node, action);
    }
    this.#wait(10_000);
    if (failuresOf(nodes) !== before) complain('key-rotation')('somebody failed while keys were rotated');
  }

  /**
   * Checks a node's keyring after a step that all members have confirmed. It has both keys until the old key
   * is removed.
   */
  #ring(node: SimNode, after: 'install' | 'use' | 'remove'): void {
    const { complain, scenario } = this.#parts;
    const [old, fresh] = [keyOf(scenario.seed, 0).bytes, keyOf(scenario.seed, 2).bytes];
    const holds = (key: Uint8Array): boolean => node.keys.some((each) => sameBytes(each, key));
    if (!holds(fresh)) complain('key-rotation')(`${node.name} lacks the new key after ${after}`);
    if (holds(old) !== (after !== 'remove'))
      complain('key-rotation')(`${node.name} ${holds(old) ? 'has' : 'lacks'} the old key after ${after}`);
    const primary = node.keys[0] ?? new Uint8Array(0);
    if (!sameBytes(primary, after === 'install' ? old : fresh))
      complain('key-rotation')(`${node.name} encrypts with the wrong key after ${after}`);
  }

  /**
   * Force-leaves the failed members. They may lack the new key, so the old key cannot be removed while they
   * are listed as failed.
   */
  #dismissFailed(operator: SimNode): void {
    const failed = (): string[] =>
      operator.members().flatMap(({ name, status }) => (status === 'failed' ? [name] : []));
    for (const name of failed()) forceLeave(operator, name);
    this.#runUntil('failed members dismissed', 'force-leave', OUTCOME_MS, failed);
  }

  #changeKeys(operator: SimNode, action: 'install' | 'use' | 'remove', key: string): boolean {
    const { outcomes, stage } = this.#parts;
    for (let tries = 0; tries < KEY_TRIES; tries += 1) {
      const operation = changeKeys(operator, { action, key });
      stage.cluster.world.runUntil(() => outcomes.has(operation), OUTCOME_MS, LOOK_EVERY_MS);
      const outcome = outcomes.get(operation);
      if (outcome?.type === 'keys' && outcome.report.error === undefined) return true;
    }
    return false;
  }

  #runUntil(what: string, check: string, limitMs: Millis, lacking: () => string[]): void {
    const { stage, complain } = this.#parts;
    const took = stage.cluster.world.runUntil(() => lacking().length === 0, limitMs, LOOK_EVERY_MS);
    if (took === undefined)
      complain(check)(`${what}, after ${Math.round(limitMs)} ms: ${lacking().join('; ')}`);
  }

  #wait(ms: Millis): void {
    this.#parts.stage.cluster.world.run(ms);
  }

  #pick(nodes: readonly SimNode[]): SimNode {
    return nodes[this.#parts.random.below(nodes.length)] as SimNode;
  }
}

/**
 * Returns every node's view if the views differ, or if a node is down after losing a name conflict.
 * Otherwise, returns an empty list.
 */
function dissenters({ wanted, cluster }: Stage): string[] {
  if (wanted.every((node) => node.isRunning) && hasConverged(cluster)) return [];
  return wanted.map((node) => `${node.name}: ${node.isRunning ? node.alive().join(' ') : 'down'}`);
}

/**
 * The virtual time at which the current process first saw another member. Like any joining node, it ignores
 * earlier events.
 */
function metOthersAt(node: SimNode): Millis {
  const met = historyOf(node).find(
    ({ life, event }) =>
      life === node.startCount &&
      event.type === 'member-join' &&
      event.members.some(({ name }) => name !== node.name),
  );
  return met?.at ?? Number.POSITIVE_INFINITY;
}

/**
 * A node that restarts from its snapshot ignores the events of its previous run, based on their Lamport time
 * (serf.md 16.4). If a sender's clock is behind, a new event may have such a time. The node then ignores it
 * too, as Serf does.
 */
function wants(node: SimNode, name: string, teller: SimNode): boolean {
  const told = historyOf(teller).find(({ event }) => event.type === 'user' && event.name === name)?.event;
  return told?.type === 'user' && told.ltime >= node.config.eventMinTime;
}

function hasHeard(node: SimNode, name: string): boolean {
  return historyOf(node).some(
    ({ event, life }) => life === node.startCount && event.type === 'user' && event.name === name,
  );
}

/**
 * The highest Lamport time of the user events that the current process had received by `until`, or 0 if there
 * were none.
 */
function lastHeard(node: SimNode, until: Millis): number {
  const times = historyOf(node).map(({ event, life, at }) =>
    life === node.startCount && at <= until && event.type === 'user' ? Number(event.ltime) : 0,
  );
  return Math.max(0, ...times);
}

function failuresOf(nodes: readonly SimNode[]): number {
  return nodes.reduce(
    (sum, node) => sum + historyOf(node).filter(({ event }) => event.type === 'member-failed').length,
    0,
  );
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}
