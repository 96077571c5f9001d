import {
  count,
  countOf,
  flagOf,
  listOf,
  objectOf,
  oneOf,
  type Readers,
  readConditions,
  readKnown,
  shareOf,
  shown,
  textOf,
  throwInvalid,
  timeOf,
} from './fields.ts';
import { MAX_EVENTS, MAX_NODES, type NodeSelector, type PlanAction, type PlanStep } from './plan.ts';

/**
 * The maximum event payload size. This size leaves room for the event name within Serf's limit of 512 bytes.
 */
const MAX_EVENT_BYTES = 480;
const EVENT_BYTES = 32;
const EVENT_EVERY_MS = 1_000;

const LASTING = { for: ['forMs', timeOf] } as const;

/**
 * The kinds of step. Each kind lists the keys that it allows in addition to `at`. The first key in each list identifies
 * the kind.
 */
const KINDS: { readonly [K in PlanAction['type']]: Readers<Extract<PlanAction, { readonly type: K }>> } = {
  kill: {
    kill: ['who', nodeSelectorOf],
    power_loss: ['powerLoss', flagOf],
    disk: ['disk', oneOf(['kept', 'lost', 'torn'])],
  },
  restart: { restart: ['who', nodeSelectorOf] },
  pause: { pause: ['who', nodeSelectorOf], ...LASTING },
  resume: { resume: ['who', nodeSelectorOf] },
  partition: {
    partition: ['who', nodeSelectorOf],
    ...LASTING,
    name: ['name', textOf],
    direction: ['kind', oneOf(['both', 'in', 'out'])],
  },
  heal: {
    heal: ['name', (value: unknown, place: string) => (value === true ? undefined : textOf(value, place))],
  },
  weather: { weather: ['conditions', readConditions], ...LASTING },
  event: {
    event: ['count', count(1, MAX_EVENTS)],
    size: ['bytes', count(0, MAX_EVENT_BYTES)],
    every: ['everyMs', timeOf],
    from: ['from', nameOf],
  },
  leave: { leave: ['who', nodeSelectorOf] },
  join: { join: ['count', count(1, MAX_NODES)] },
};

/** The default fields of each kind of step. */
const DEFAULTS: { readonly [K in PlanAction['type']]?: Partial<Extract<PlanAction, { readonly type: K }>> } =
  {
    kill: { powerLoss: false, disk: 'kept' },
    partition: { name: '', kind: 'both' },
    event: { bytes: EVENT_BYTES, everyMs: EVENT_EVERY_MS },
  };

const ACTION_TYPES = Object.keys(KINDS) as readonly PlanAction['type'][];

/** Reads `{"at": "10s", "kill": 3}`. */
export function readStep(value: unknown, place: string): PlanStep {
  const every = [
    ...new Set(['at', ...ACTION_TYPES, ...ACTION_TYPES.flatMap((word) => Object.keys(KINDS[word]))]),
  ];
  const all = objectOf(value, place, every);
  const named = ACTION_TYPES.filter((word) => all[word] !== undefined);
  const [kind] = named;
  if (kind === undefined || named.length > 1) {
    return throwInvalid(
      place,
      `must have exactly one of ${ACTION_TYPES.join(', ')}${kind === undefined ? '' : `, not ${named.join(' and ')}`}`,
    );
  }
  const fields = objectOf(value, place, ['at', ...Object.keys(KINDS[kind])]);
  if (fields['at'] === undefined)
    return throwInvalid(place, 'needs a start time; add "at", such as "at": "10s"');
  return { at: timeOf(fields['at'], `${place}.at`), action: actionOf(kind, fields, `${place}.`) };
}

/** Builds a step's action from its fields. `before` is the prefix of field names in error messages. */
export function actionOf(
  kind: PlanAction['type'],
  fields: Readonly<Record<string, unknown>>,
  before: string,
): PlanAction {
  const readers: Readers<Record<string, unknown>> = KINDS[kind];
  const decoded = readKnown<Record<string, unknown>>(fields, before, readers);
  return { type: kind, ...DEFAULTS[kind], ...decoded } as PlanAction;
}

/** Reads a node selector: 3, "3", "20%", "n4" or ["n4", "n5"]. */
export function nodeSelectorOf(value: unknown, place: string): NodeSelector {
  if (Array.isArray(value)) {
    const names = listOf(value, place, MAX_NODES).map((name, i) => nameOf(name, `${place}[${i}]`));
    return names.length > 0 ? { type: 'names', names } : throwInvalid(place, 'names nobody');
  }
  if (typeof value === 'string' && /^n\d+$/.test(value))
    return { type: 'names', names: [nameOf(value, place)] };
  if (typeof value === 'string' && value.endsWith('%')) {
    const share = shareOf(value, place);
    return share > 0
      ? { type: 'share', share }
      : throwInvalid(place, 'selects no nodes; remove the selection');
  }
  if (typeof value === 'number' || (typeof value === 'string' && /^\d+$/.test(value))) {
    return { type: 'count', count: countOf(value, place, 1, MAX_NODES) };
  }
  return throwInvalid(
    place,
    `must be a number of nodes, a share such as "20%" or a list of names, not ${shown(value)}`,
  );
}

function nameOf(value: unknown, place: string): string {
  const name = textOf(value, place);
  if (/^n[1-9]\d{0,5}$/.test(name)) return name;
  return throwInvalid(place, `${shown(name)} is not a node name; nodes are named n1, n2 and so on`);
}
