import { formatDuration } from '../../base/duration.ts';
import type { Millis } from '../../base/machine.ts';
import { seededRandom } from '../../base/random.ts';
import { PROFILES, type ProfileName } from '../../swim/config.ts';
import type { SimNodeConfig } from '../cluster/node-config.ts';
import type { NetworkConditions } from '../world/network/conditions.ts';
import { type FaultFlag, stepsOfFlags } from './fault-flags.ts';
import { CONDITION_READERS, count, type Readers, readKnown, throwInvalid, timeOf } from './fields.ts';
import { MAX_EVENTS, type Plan, type PlanStep } from './plan.ts';
import { checkSteps, nodesOf, profileOf, type ScenarioFile, seedOf } from './read-scenario.ts';

const NODES = 100;
const SEED = 1;
const EVENTS = 10;
/**
 * The time at which the simulation starts sending the default user events. The last event is sent before the first
 * fault.
 */
const EVENTS_AT_MS = 500;
const EVENTS_SPAN_MS = 8_000;
const EVENT_BYTES = 32;
const KEY_BYTES = 16;

/** The options given on the command line. */
export interface PlanFlags {
  /** The flag values as the user typed them, by flag name. Flags that do not affect the plan are ignored. */
  readonly typed: Readonly<Record<string, string>>;
  readonly isEncrypted: boolean;
  readonly faults: readonly FaultFlag[];
}

interface Typed {
  readonly nodes: number;
  readonly profile: ProfileName;
  readonly seed: number;
  readonly events: number;
  readonly durationMs: Millis;
}

const TYPED: Readers<Typed> = {
  nodes: ['nodes', nodesOf],
  profile: ['profile', profileOf],
  seed: ['seed', seedOf],
  events: ['events', count(0, MAX_EVENTS)],
  duration: ['durationMs', timeOf],
};

/** The relevant part of the operator's agent configuration. */
export interface OwnConfig {
  readonly profile: ProfileName;
  readonly config: SimNodeConfig;
}

/**
 * Builds a simulation plan. Values come from these sources, highest precedence first: the command line, the scenario
 * file, the agent configuration, and the defaults. Steps from the file and the command line are combined.
 * @throws CodedError `ERR_SCENARIO`
 */
export function makePlan(flags: PlanFlags, file: ScenarioFile, own: OwnConfig | undefined): Plan {
  const typed = readKnown<Typed>(flags.typed, '-', TYPED);
  const { nodes = NODES, seed = SEED, durationMs } = { ...file, ...typed };
  const profile = typed.profile ?? file.profile ?? own?.profile ?? 'lan';
  const timings = { ...PROFILES[profile], ...file.timings };
  const faults = stepsOfFlags(flags.faults, timings, nodes);
  const declared = [...(file.steps ?? []), ...faults];
  // The sort is stable, so simultaneous steps keep their given order.
  const steps = [...eventSteps(typed.events, file.steps ?? []), ...declared].sort((a, b) => a.at - b.at);
  checkSteps(nodes, steps);
  checkEnd(declared, durationMs);
  const isEncrypted = flags.isEncrypted || file.isEncrypted === true;
  return {
    seed,
    nodes,
    config: {
      ...own?.config,
      profile,
      swim: { ...own?.config.swim, ...file.timings },
      // Keep snapshots only if a node will restart. Nothing else reads a snapshot, and thousands of snapshots use a lot
      // of memory.
      snapshot: steps.some(({ action }) => action.type === 'restart'),
      ...(isEncrypted && (own?.config.keys ?? []).length === 0
        ? { keys: [seededRandom(seed, 'key').bytes(KEY_BYTES)] }
        : {}),
    },
    conditions: { ...file.conditions, ...readKnown<NetworkConditions>(flags.typed, '-', CONDITION_READERS) },
    steps,
    ...(durationMs === undefined ? {} : { durationMs }),
  };
}

/**
 * Returns the step that sends user events before the first fault. By default, the step is omitted if `steps` already
 * contains a step that sends events.
 */
function eventSteps(typed: number | undefined, steps: readonly PlanStep[]): PlanStep[] {
  const hasOwn = steps.some(({ action }) => action.type === 'event');
  const count = typed ?? (hasOwn ? 0 : EVENTS);
  if (count === 0) return [];
  const everyMs = EVENTS_SPAN_MS / count;
  return [{ at: EVENTS_AT_MS, action: { type: 'event', count, bytes: EVENT_BYTES, everyMs } }];
}

/** Rejects a step that would not start before the simulation ends. */
function checkEnd(steps: readonly PlanStep[], durationMs: Millis | undefined): void {
  const late = steps.find(({ at }) => durationMs !== undefined && at >= durationMs);
  if (late === undefined) return;
  const at = formatDuration(late.at);
  const end = formatDuration(durationMs ?? 0);
  throwInvalid('', `${late.action.type} at ${at}: the simulation ends after ${end}; increase the duration`);
}
