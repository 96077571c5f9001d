import { dutyTags, MAX_EPOCH_LENGTH, MAX_WEIGHT } from '../api/duties.ts';
import {
  BLOCKS,
  type Block,
  type BlockFields,
  type KeySpec,
  type Stated,
  stated,
} from '../base/config-spec.ts';
import { CodedError, messageOf } from '../base/errors.ts';
import { type SpecSources, supervisedSpecs } from '../handlers/config.ts';
import { HANDLER_FIELDS } from '../handlers/config-keys.ts';
import type { SupervisedSpec } from '../handlers/supervised.ts';
import { encodeTags } from '../serf/members/tags.ts';
import { POLL_INTERVAL_MS } from './core/duties.ts';
import type { DutyRule } from './core/ownership.ts';

/** The key `duties`: what one of many members does. */

const { run, command, timeout, stop_grace, user, directory, environment } = HANDLER_FIELDS;
/** Those of a handler, for the program that is told. */
const PROGRAM_FIELDS = { run, command, timeout, stop_grace, user, directory, environment } as const;

const DUTY_FIELDS = {
  ...PROGRAM_FIELDS,
  run: {
    ...run,
    doc: 'A command for `/bin/sh -c`, told `acquired` and `lost`. This, `command`, or neither.',
  },
  count: {
    type: 'int',
    min: 1,
    max: 100,
    default: 1,
    doc: 'How many members do it at a time; the same on all.',
  },
  weight: {
    type: 'int',
    min: 1,
    max: MAX_WEIGHT,
    default: 1,
    doc: 'How likely this node is chosen, beside the others.',
  },
  sticky: {
    type: 'bool',
    default: true,
    doc: 'An owner keeps it while it can. `false` spreads many duties evenly, and moves them when members come; the same on all.',
  },
  quorum: {
    type: 'amount',
    defaultText: 'none',
    doc: 'An owner needs more than this percentage of the largest cluster lately seen; the same on all.',
  },
  grace: {
    type: 'duration',
    // Between two looks at the cluster an agent may have slept: with less it would give up what it has each time.
    min: 2 * POLL_INTERVAL_MS,
    defaultText: '10 probe intervals: `10s`, with profile wan `50s`',
    doc: 'How long it rests when its owner failed, which may be cut off and needs time to see that; the same on all.',
  },
} as const satisfies BlockFields;

/** One duty, checked and with every default filled in. */
export interface DutySpec {
  readonly rule: DutyRule;
  /** Undefined: nothing is told, and `reeve run-if-owner` is all there is. */
  readonly program: SupervisedSpec | undefined;
}

export interface DutySources extends SpecSources {
  /** The profile's. */
  readonly probeIntervalMs: number;
}

/** Its detection of failures differs by as much between two sides of a partition. */
const GRACE_INTERVALS = 10;

/** @throws CodedError `ERR_HANDLER_SPEC` naming the duty */
export function dutySpecs(blocks: ReadonlyMap<string, Block>, sources: DutySources): readonly DutySpec[] {
  return [...blocks].map(([name, block]) => {
    const duty = stated(DUTY_FIELDS, block);
    const { count, weight, sticky, grace: graceMs = GRACE_INTERVALS * sources.probeIntervalMs } = duty;
    const rule = { name, count, weight, sticky, quorum: quorumOf(duty), graceMs };
    return { rule, program: hasProgram(duty) ? programOf(name, block, sources) : undefined };
  });
}

/**
 * Refuses duties whose tags would not fit beside all others, were this node to own them all.
 *
 * @throws CodedError `ERR_TAGS_SIZE`
 */
export function checkDutyTagSize(
  duties: readonly DutySpec[],
  tags: ReadonlyMap<string, string>,
  protocol: number,
): void {
  if (duties.length === 0) return;
  const offers = new Map(duties.map(({ rule }) => [rule.name, rule.weight]));
  const owned = new Map(duties.map(({ rule }) => [rule.name, MAX_EPOCH_LENGTH]));
  try {
    encodeTags(new Map([...tags, ...dutyTags(offers, owned)]), protocol);
  } catch (error) {
    const text = `No room for the tags of the duties: ${messageOf(error)}; take shorter names, or fewer tags`;
    throw new CodedError('ERR_TAGS_SIZE', text, { cause: error });
  }
}

type DutyFields = Stated<typeof DUTY_FIELDS>;

function hasProgram({ run: text, command: argv }: DutyFields): boolean {
  return text !== undefined || argv !== undefined;
}

/** The program is one of a handler, and on record under `duty.NAME`. */
function programOf(name: string, block: Block, sources: DutySources): SupervisedSpec | undefined {
  const fields = [...block].filter(([field]) => Object.hasOwn(PROGRAM_FIELDS, field));
  return supervisedSpecs(new Map([[`duty.${name}`, new Map(fields)]]), sources)[0];
}

function quorumOf({ quorum }: DutyFields): number {
  if (quorum === undefined) return 0;
  const share = Number(quorum.replace('%', '')) / 100;
  if (quorum.endsWith('%') && share < 1) return share;
  throw new CodedError(
    'ERR_CONFIG_RANGE',
    `'quorum' is ${quorum}: write a percentage below 100, such as '50%' for more than half`,
  );
}

function checkDuty(block: Block): string | undefined {
  const duty = stated(DUTY_FIELDS, block);
  if (duty.run !== undefined && duty.command !== undefined) return "give 'run' or 'command', not both";
  if (hasProgram(duty) && (duty.run ?? duty.command?.[0] ?? '').trim() === '')
    return "'run' or 'command' is empty";
  if (!hasProgram(duty)) {
    const idle = [...block.keys()].find((field) => Object.hasOwn(PROGRAM_FIELDS, field));
    if (idle !== undefined) return `'${idle}' needs a program: give 'run' or 'command' too`;
  }
  try {
    quorumOf(duty);
  } catch (error) {
    return messageOf(error);
  }
  return undefined;
}

export const DUTY_KEYS = {
  duties: {
    ...BLOCKS,
    doc: 'What one of many members does, by name; see [duties.md](duties.md).',
    blocks: { noun: 'duty', fields: DUTY_FIELDS, check: checkDuty },
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
