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

/** The `duties` configuration key: singleton jobs that fail over between members. */

const { run, command, timeout, stop_grace, user, directory, environment } = HANDLER_FIELDS;
/** The handler fields that also apply to a duty's program. */
const PROGRAM_FIELDS = { run, command, timeout, stop_grace, user, directory, environment } as const;

const DUTY_FIELDS = {
  ...PROGRAM_FIELDS,
  run: {
    ...run,
    doc: 'A command for `/bin/sh -c` that runs when this node acquires or loses the duty (events `acquired` and `lost`). Optional; cannot be combined with `command`.',
  },
  count: {
    type: 'int',
    min: 1,
    max: 100,
    default: 1,
    doc: 'Number of members that own the duty at the same time. Must be the same on all members.',
  },
  weight: {
    type: 'int',
    min: 1,
    max: MAX_WEIGHT,
    default: 1,
    doc: 'Relative likelihood that this node is chosen as an owner.',
  },
  sticky: {
    type: 'bool',
    default: true,
    doc: 'If `true`, the current owner keeps the duty as long as it can. If `false`, duties are spread evenly and move when members join. Must be the same on all members.',
  },
  quorum: {
    type: 'amount',
    defaultText: 'none',
    doc: 'An owner keeps the duty only while it sees more than this percentage of the members, measured against the largest cluster size of the last hour. Must be the same on all members.',
  },
  grace: {
    type: 'duration',
    // With a shorter grace period, the agent would mistake the gap between polls for a stall and release its duties.
    min: 2 * POLL_INTERVAL_MS,
    defaultText: '10 probe intervals: `10s`, with profile wan `50s`',
    doc: 'Delay before failover after the owner fails, which gives a partitioned owner time to detect the partition. Must be the same on all members.',
  },
} as const satisfies BlockFields;

export interface DutySpec {
  readonly rule: DutyRule;
  /** Undefined if no program is notified; the duty is then used only through `reeve run-if-owner`. */
  readonly program: SupervisedSpec | undefined;
}

export interface DutySources extends SpecSources {
  readonly probeIntervalMs: number;
}

/** The default grace period, in probe intervals. One side may detect a partition this much later than the other. */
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
 * Rejects duties whose tags would not fit alongside the other tags if this node owned every duty.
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
    const text = `The tags of the duties do not fit: ${messageOf(error)}; use shorter duty names or fewer tags`;
    throw new CodedError('ERR_TAGS_SIZE', text, { cause: error });
  }
}

type DutyFields = Stated<typeof DUTY_FIELDS>;

function hasProgram({ run: text, command: argv }: DutyFields): boolean {
  return text !== undefined || argv !== undefined;
}

/** Builds the handler spec that runs a duty's program. Its runs appear in the run history as `duty.NAME`. */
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
    doc: 'Duties (singleton jobs with failover), by name; see [duties.md](duties.md).',
    blocks: { noun: 'duty', fields: DUTY_FIELDS, check: checkDuty },
  },
} as const satisfies Readonly<Record<string, KeySpec>>;
