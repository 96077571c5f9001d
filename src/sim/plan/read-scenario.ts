import type { Millis } from '../../base/machine.ts';
import { PROFILES, type ProfileName, type SwimProfile } from '../../swim/config.ts';
import type { NetworkConditions } from '../world/network/conditions.ts';
import {
  count,
  flagOf,
  listOf,
  oneOf,
  type Readers,
  readBy,
  readConditions,
  readTimings,
  shown,
  throwInvalid,
  timeOf,
} from './fields.ts';
import { MAX_NODES, MAX_STEPS, type PlanStep } from './plan.ts';
import { readStep } from './read-step.ts';

/** The contents of a scenario file. If the file omits a key, the value comes from the flags or the defaults. */
export interface ScenarioFile {
  readonly nodes?: number;
  readonly profile?: ProfileName;
  readonly seed?: number;
  readonly durationMs?: Millis;
  readonly conditions?: Partial<NetworkConditions>;
  readonly timings?: Partial<SwimProfile>;
  /** True to encrypt gossip with a key that is derived from the seed. */
  readonly isEncrypted?: boolean;
  readonly steps?: readonly PlanStep[];
}

/**
 * Reads a scenario from a parsed JSON value.
 * @param from the name of the source file, which appears in every error message
 * @throws CodedError `ERR_SCENARIO` naming the invalid key
 */
export function readScenario(value: unknown, from = 'scenario'): ScenarioFile {
  return readBy(value, from, KEYS, ': ');
}

function readSteps(value: unknown, place: string): readonly PlanStep[] {
  const steps = listOf(value, place, MAX_STEPS).map((step, i) => readStep(step, `${place}[${i}]`));
  const names = steps.flatMap(({ action }) => (action.type === 'partition' ? [action.name] : []));
  for (const [i, { action }] of steps.entries()) {
    if (action.type !== 'heal' || action.name === undefined || names.includes(action.name)) continue;
    const known = [...new Set(names.filter((name) => name !== ''))].join(', ');
    const hint =
      known === ''
        ? 'give the partition a name, or write true to heal all partitions'
        : `the named partitions are ${known}`;
    return throwInvalid(`${place}[${i}].heal`, `there is no partition named ${shown(action.name)}; ${hint}`);
  }
  return steps;
}

export const nodesOf = count(2, MAX_NODES);
export const seedOf = count(0, 2 ** 32 - 1);
export const profileOf = oneOf(Object.keys(PROFILES) as readonly ProfileName[]);

const KEYS: Readers<Required<ScenarioFile>> = {
  nodes: ['nodes', nodesOf],
  profile: ['profile', profileOf],
  seed: ['seed', seedOf],
  duration: ['durationMs', timeOf],
  weather: ['conditions', readConditions],
  timings: ['timings', readTimings],
  encrypt: ['isEncrypted', flagOf],
  steps: ['steps', readSteps],
};

/**
 * Checks that the steps refer only to nodes that will exist, and that the node limit is not exceeded.
 *
 * @throws CodedError `ERR_SCENARIO`
 */
export function checkSteps(nodes: number, steps: readonly PlanStep[]): void {
  const capacity = steps.reduce(
    (sum, { action }) => sum + (action.type === 'join' ? action.count : 0),
    nodes,
  );
  if (capacity > MAX_NODES)
    throwInvalid(
      '',
      `${capacity} nodes, including the nodes that join later, exceed the limit of ${MAX_NODES}`,
    );
  for (const { action } of steps) {
    const named = 'who' in action && action.who.type === 'names' ? action.who.names : [];
    const from = 'from' in action && action.from !== undefined ? [action.from] : [];
    for (const name of [...named, ...from]) {
      if (Number(name.slice(1)) > capacity) {
        throwInvalid('', `there is no node named ${name}: the last node is n${capacity}`);
      }
    }
    if ('who' in action && action.who.type === 'count' && action.who.count > capacity) {
      throwInvalid('', `${action.type} ${action.who.count}: there are only ${capacity} nodes`);
    }
  }
}
