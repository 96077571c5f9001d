// Parses fault flags of the form `WHO[:FOR][@AT]`, such as `3`, `20%:60s` or `5:10s@2m`.

import type { Millis } from '../../base/machine.ts';
import type { SwimProfile } from '../../swim/config.ts';
import { suspicionBounds } from '../../swim/members/suspicion-timeout.ts';
import { throwInvalid, timeOf } from './fields.ts';
import { type PlanAction, type PlanStep, stepEnd } from './plan.ts';
import { actionOf, nodeSelectorOf } from './read-step.ts';

export type FaultKind = 'kill' | 'power-loss' | 'leave' | 'join' | 'pause' | 'partition';

/** One fault flag, such as `-kill 3`. Flags keep their command-line order. */
export interface FaultFlag {
  readonly kind: FaultKind;
  readonly text: string;
}

/**
 * The default start time of the first fault, used if that fault's flag has no `@`. User events are sent
 * before this time.
 */
const FIRST_AT_MS = 10_000;
const ROUND_MS = 10_000;

/**
 * Converts fault flags to steps. A fault without `@` starts after the previous fault has ended and the cluster has had
 * time to converge.
 * @throws CodedError `ERR_SCENARIO`
 */
export function stepsOfFlags(flags: readonly FaultFlag[], timings: SwimProfile, nodes: number): PlanStep[] {
  const pauseMs = settleTimeOf(timings, nodes);
  const steps: PlanStep[] = [];
  let next: Millis = FIRST_AT_MS;
  for (const [i, flag] of flags.entries()) {
    const { at, action } = readFlag(flag, i);
    const step = { at: at ?? next, action };
    steps.push(step);
    if (at === undefined) next = stepEnd(step) + pauseMs;
  }
  return steps;
}

/**
 * Estimates how long the cluster takes to converge after a member dies. The estimate is 1.5 times the sum of a few
 * probe intervals and the minimum suspicion timeout.
 */
function settleTimeOf(timings: SwimProfile, nodes: number): Millis {
  const usual = 1.5 * (suspicionBounds(timings, nodes).minMs + 5 * timings.probeIntervalMs);
  return Math.ceil(usual / ROUND_MS) * ROUND_MS;
}

/** Captures `5%`, `10s` or `30s`. */
const FIELD = '([^:@]+)';
/** The members, an optional duration and an optional start: `3`, `5%@30s`, `5%:10s@30s`. */
const FORM = new RegExp(`^${FIELD}(?::${FIELD})?(?:@${FIELD})?$`);

function readFlag(
  { kind, text }: FaultFlag,
  index: number,
): { readonly at: Millis | undefined; readonly action: PlanAction } {
  const place = `-${kind} ${text}`;
  const [, who = '', lasts, when] = FORM.exec(text) ?? throwInvalid(place, `is not ${FORMS[kind]}`);
  const at = when === undefined ? undefined : timeOf(when, place);
  if (lasts !== undefined && kind !== 'pause' && kind !== 'partition') {
    return throwInvalid(place, `cannot last; write ${FORMS[kind]}`);
  }
  if (lasts === undefined && (kind === 'pause' || kind === 'partition')) {
    return throwInvalid(place, `needs a duration; write ${FORMS[kind]}`);
  }
  if (kind === 'power-loss') return { at, action: powerLossOf(who) };
  const lasting = lasts === undefined ? {} : { forMs: timeOf(lasts, place) };
  const named = kind === 'partition' ? { name: `word ${index}` } : {};
  return { at, action: { ...actionOf(kind, { [kind]: who }, '-'), ...lasting, ...named } as PlanAction };
}

function powerLossOf(who: string): PlanAction {
  return { type: 'kill', who: nodeSelectorOf(who, '-power-loss'), powerLoss: true, disk: 'kept' };
}

const FORMS = {
  kill: 'WHO or WHO@AT, such as 3 or 5%@30s',
  'power-loss': 'WHO or WHO@AT, such as 3 or 5%@30s',
  leave: 'WHO or WHO@AT, such as 3 or 5%@30s',
  join: 'COUNT or COUNT@AT, such as 3 or 3@30s',
  pause: 'WHO:FOR or WHO:FOR@AT, such as 5:10s or 5:10s@2m',
  partition: 'WHO:FOR or WHO:FOR@AT, such as 20%:60s or 20%:60s@2m',
} as const satisfies Record<FaultKind, string>;
