import type { Millis } from '../../../src/base/machine.ts';
import { shuffle } from '../../../src/base/random.ts';
import { IDEAL_CONDITIONS } from '../../../src/sim/world/network/conditions.ts';
import { runUntil } from '../platform/run.ts';
import { FAULTS, type FaultName } from './faults.ts';
import type { Host } from './host.ts';
import { pick, Stage, type StageOptions, upTo, type Violation } from './stage.ts';
import type { Action, CreateWorkload } from './workload.ts';
import { WORKLOADS } from './workloads.ts';

const FAULT_PERIOD_MS: Millis = 25_000;
const FAULT_LENGTHS_MS = [50, 400, 1_500, 3_000, 6_000, 12_000];
const MAX_GAPS_MS = [20, 20, 500, 1_000, 2_000];
const MAX_CLOCK_DRIFT = 0.01;
const MAX_START_MS: Millis = 60_000;
const MAX_RECOVERY_MS: Millis = 900_000;
const POLL_MS: Millis = 250;

export interface TrialOptions extends StageOptions {
  /** By default, all of `WORKLOADS`. */
  readonly workloads?: readonly CreateWorkload[] | undefined;
  /** The faults from which each seed chooses. By default, all of `FAULTS`. */
  readonly faults?: readonly FaultName[] | undefined;
  readonly faultPeriodMs?: Millis | undefined;
  readonly faultLengthsMs?: readonly Millis[] | undefined;
  /** The time between two faults or commands is random, up to one of these limits. */
  readonly maxGapsMs?: readonly Millis[] | undefined;
  /** If true, the network has no loss or delay apart from the faults. */
  readonly isNetworkIdeal?: boolean | undefined;
}

export interface Trial {
  readonly violation: Violation | undefined;
  readonly counts: ReadonlyMap<string, number>;
  /** A digest of all network input. A seed always has the same digest. */
  readonly hash: string;
}

/** Starts the agents of one seed, applies random faults and commands, lets the cluster recover, and checks throughout. */
export async function tryAgents(seed: number, options: TrialOptions = {}): Promise<Trial> {
  const stage = new Stage(seed, options);
  const crashed = (error: unknown): void =>
    stage.fail('internal-error', error instanceof Error ? `${error.stack}` : String(error));
  process.on('unhandledRejection', crashed);
  try {
    for (const { machine } of stage.hosts)
      machine.clockRate = 1 + MAX_CLOCK_DRIFT * pick(stage.random, [-1, 1, 2 * stage.random.float() - 1]);
    await startAgents(stage, options.workloads ?? Object.values(WORKLOADS));
    if (options.isNetworkIdeal !== true) degradeNetwork(stage);
    await applyFaults(stage, options);
    await recover(stage);
    for (const workload of stage.workloads) if (stage.violation === undefined) await workload.finish?.();
  } catch (error) {
    crashed(error);
  }
  await new Promise(setImmediate);
  process.off('unhandledRejection', crashed);
  return { violation: stage.violation, counts: stage.counts, hash: stage.world.hash };
}

/** Lets time pass, and checks the invariants after every event. Returns early at a violation. */
export async function pass(stage: Stage, ms: Millis): Promise<void> {
  const isViolated = (): boolean => {
    for (const workload of stage.workloads) workload.check?.();
    return stage.violation !== undefined;
  };
  await runUntil(stage.world, isViolated, ms);
}

/** Lets time pass until `isDone` is true. Resolves to false if `limitMs` has passed first, or at a violation. */
export async function passUntil(stage: Stage, isDone: () => boolean, limitMs: Millis): Promise<boolean> {
  const until = stage.world.now + limitMs;
  while (stage.violation === undefined && !isDone()) {
    if (stage.world.now >= until) return false;
    await pass(stage, POLL_MS);
  }
  return stage.violation === undefined;
}

/** Creates the workloads, starts all agents, and waits until the cluster has formed and the workloads are ready. */
export async function startAgents(stage: Stage, workloads: readonly CreateWorkload[]): Promise<void> {
  for (const create of workloads) stage.workloads.push(create(stage));
  for (const host of stage.hosts) host.start();
  const isReady = (): boolean => isFormed(stage) && stage.workloads.every((one) => one.isReady?.() ?? true);
  if (!(await passUntil(stage, isReady, MAX_START_MS))) stage.fail('start', 'the cluster does not get ready');
}

/** True if the agent of every permanent host runs, and considers all of these hosts alive. */
export function isFormed({ hosts }: Stage): boolean {
  const aliveOn = ({ agent }: Host) =>
    hosts.filter(({ name }) => agent?.running?.cluster.directory.member(name)?.status === 'alive');
  return hosts.every(
    (host) => host.isAwake && host.agents.size === 1 && aliveOn(host).length === hosts.length,
  );
}

function degradeNetwork({ world, random, note }: Stage): void {
  Object.assign(world.conditions, {
    latencyMs: pick(random, [0.1, 1, 1, 30]),
    jitterMs: pick(random, [0, 2, 50]),
    tailMs: pick(random, [0, 0, 20, 300]),
    loss: pick(random, [0, 0, 0.05, 0.3]),
    duplicate: pick(random, [0, 0.05, 0.3]),
  });
  note?.(JSON.stringify(world.conditions));
}

async function applyFaults(stage: Stage, options: TrialOptions): Promise<void> {
  const {
    faultPeriodMs = FAULT_PERIOD_MS,
    faultLengthsMs = FAULT_LENGTHS_MS,
    maxGapsMs = MAX_GAPS_MS,
  } = options;
  const { world, random, hosts, workloads } = stage;
  // Each seed uses only some kinds of fault, so that the same kinds often coincide.
  const kinds = [...(options.faults ?? (Object.keys(FAULTS) as FaultName[]))];
  shuffle(kinds, random);
  kinds.length = Math.min(kinds.length, 2 + random.below(5));
  const withCommands = workloads.filter(({ commands = {} }) => Object.keys(commands).length > 0);
  const perform = (name: string, action: Action, host: Host, forMs: Millis): void => {
    host.note?.(`${name.toUpperCase()} (${forMs} ms)`);
    stage.count(name);
    action(host, forMs);
  };
  const backUp = (host: Host): void => {
    host.backup = new Map(host.machine.disk.files);
  };
  hosts.forEach(backUp);
  for (const endAt = world.now + faultPeriodMs; world.now < endAt && stage.violation === undefined;) {
    const favorite = random.below(2) === 0 ? pick(random, workloads)?.favorite?.() : undefined;
    const host = favorite ?? pick(random, hosts);
    const forMs = pick(random, faultLengthsMs);
    const isCommand = withCommands.length > 0 && (kinds.length === 0 || random.below(3) > 0);
    if (host.isAwake && isCommand) {
      perform(...pick(random, Object.entries(pick(random, withCommands).commands ?? {})), host, forMs);
    } else if (host.isAwake && kinds.length > 0) {
      const kind = pick(random, kinds);
      if (workloads.every((one) => one.allows?.(kind, host) ?? true)) {
        for (const workload of workloads) workload.onFault?.(kind, host, forMs);
        perform(kind, FAULTS[kind], host, forMs);
      }
    }
    if (random.below(8) === 0) backUp(pick(random, hosts));
    await pass(stage, upTo(random, maxGapsMs));
  }
}

async function recover(stage: Stage): Promise<void> {
  const { world, workloads } = stage;
  Object.assign(world.conditions, IDEAL_CONDITIONS);
  await passUntil(stage, () => world.now > stage.healsAt, MAX_RECOVERY_MS);
  stage.note?.('all faults have ended');
  for (const workload of workloads) workload.onHealed?.();
  const unsettled = (): Violation | undefined => {
    if (!isFormed(stage)) return { check: 'membership', text: 'the members do not all see each other' };
    for (const workload of workloads) {
      const found = workload.unsettled?.();
      if (found !== undefined) return found;
    }
    return unsavedState(stage);
  };
  let found: Violation | undefined;
  const isSettled = (): boolean => {
    found = unsettled();
    return found === undefined;
  };
  await passUntil(stage, isSettled, MAX_RECOVERY_MS);
  if (found !== undefined) stage.fail(found.check, found.text);
}

/** Every failed write must be retried until it succeeds. */
function unsavedState({ hosts }: Stage): Violation | undefined {
  const [text] = hosts.flatMap(({ name, agent }) =>
    (agent?.features.host.stores.problems() ?? []).map((problem) => `${name}: ${problem.text}`),
  );
  return text === undefined ? undefined : { check: 'writes-retried', text };
}
