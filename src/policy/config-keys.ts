import type { BlockFields, Stated } from '../base/config-spec.ts';
import { CodedError } from '../base/errors.ts';
import type { Amount } from './config.ts';
import type { ActingRules } from './governor-types.ts';

/** The fields by which handlers of kind `state` and renderers are told when to act, and when not to. */

const FLAP_FIELDS = {
  threshold: {
    type: 'number',
    min: 1,
    max: 1_000,
    default: 3,
    doc: 'Returns, each weighing less the older it is, at which a node is kept out.',
  },
  half_life: {
    type: 'duration',
    min: 1,
    default: '1m',
    doc: 'Time in which the weight of a return halves.',
  },
  hold: { type: 'duration', default: '5m', doc: 'Longest time a node is kept out after its last change.' },
} as const satisfies BlockFields;

const GUARD_FIELDS = {
  settle: {
    type: 'duration',
    defaultText: 'for ever',
    doc: 'How long the first push/pull with another member is waited for before the view counts without one.',
  },
  allow_empty: { type: 'bool', default: false, doc: 'An empty view may replace one that was not.' },
  allow_all_failing: {
    type: 'bool',
    default: false,
    doc: 'The view may be empty because all members fail their checks. Otherwise that counts as a fault of the checks.',
  },
  min_members: { type: 'int', min: 0, default: 0, doc: 'Fewest members of a view.' },
  max_removed: {
    type: 'amount',
    defaultText: 'no bound',
    doc: 'Most members that may go within `max_removed_window`.',
  },
  max_removed_window: { type: 'duration', default: '5m', doc: 'The window of `max_removed`.' },
  require_quorum: {
    type: 'amount',
    defaultText: 'none',
    doc: 'Percentage of the largest cluster lately seen that must be alive and not suspected.',
  },
  quorum_window: {
    type: 'duration',
    default: '1h',
    doc: 'How long a member seen alive counts as part of that cluster, unless it left in good order.',
  },
  hold_when_isolated: {
    type: 'bool',
    default: false,
    doc: 'Do nothing while no other member is alive, heard, or free of suspicion.',
  },
  flap: {
    type: 'block',
    optional: true,
    fields: FLAP_FIELDS,
    doc: 'Keeps nodes out that come and go; off unless stated.',
  },
} as const satisfies BlockFields;

export const POLICY_FIELDS = {
  resync: {
    type: 'duration',
    default: '10m',
    doc: 'How often everything is looked at without a change; 0 for never.',
  },
  guards: { type: 'block', fields: GUARD_FIELDS, doc: 'What makes a view too doubtful to be acted on.' },
  wait: {
    type: 'block',
    doc: 'How changes that come together are gathered.',
    fields: {
      min: { type: 'duration', default: '1s', doc: 'Quiet time after a change before it is acted on.' },
      max: {
        type: 'duration',
        defaultText: '`10s`',
        doc: 'Longest wait after the first of several changes.',
      },
    },
  },
  splay: {
    type: 'duration',
    default: '0s',
    doc: 'Each node waits a fixed part of this before it acts on a change, so that a fleet does not do so at once.',
  },
} as const satisfies BlockFields;

/** Long enough for a burst of joins to be one change, short enough for a dead backend to go soon. */
const MAX_WAIT_MS = 10_000;

/**
 * What these fields say.
 *
 * @throws CodedError `ERR_CONFIG_RANGE`
 */
export function policyOf({ guards, wait, splay, resync }: Stated<typeof POLICY_FIELDS>): ActingRules {
  const { flap, max_removed: removed, require_quorum: quorum } = guards;
  const { min: minMs, max: maxMs = Math.max(minMs, MAX_WAIT_MS) } = wait;
  if (maxMs < minMs) throw new CodedError('ERR_CONFIG_RANGE', "'wait.max' is shorter than 'wait.min'");
  return {
    guards: {
      settleMs: guards.settle,
      allowEmpty: guards.allow_empty,
      allowAllFailing: guards.allow_all_failing,
      minMembers: guards.min_members,
      maxRemoved: removed === undefined ? undefined : amountOf(removed),
      removedWindowMs: guards.max_removed_window,
      requireQuorum: quorum === undefined ? 0 : shareOf(quorum),
      quorumWindowMs: guards.quorum_window,
      holdWhenIsolated: guards.hold_when_isolated,
      flap: flap && { threshold: flap.threshold, halfLifeMs: flap.half_life, holdMs: flap.hold },
    },
    wait: { minMs, maxMs },
    splayMs: splay,
    resyncMs: resync,
  };
}

function amountOf(text: string): Amount {
  if (text.endsWith('%')) return { share: percent('max_removed', text) };
  const count = Number(text);
  if (Number.isSafeInteger(count)) return { count };
  throw new CodedError('ERR_CONFIG_RANGE', `'guards.max_removed' is ${text}: write a whole number or '25%'`);
}

function shareOf(text: string): number {
  if (text.endsWith('%')) return percent('require_quorum', text);
  throw new CodedError(
    'ERR_CONFIG_RANGE',
    `'guards.require_quorum' is ${text}: write a percentage such as '50%'`,
  );
}

function percent(field: string, text: string): number {
  const share = Number(text.slice(0, -1)) / 100;
  if (share <= 1) return share;
  throw new CodedError('ERR_CONFIG_RANGE', `'guards.${field}' is ${text}, which is more than all`);
}
