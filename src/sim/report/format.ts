import { unreachable } from '../../base/assert.ts';
import { formatDuration } from '../../base/duration.ts';
import type { PlanAction } from '../plan/plan.ts';
import type { NetworkConditions } from '../world/network/conditions.ts';

const NAMES_SHOWN = 4;

/** Briefly describes a step's action. `members` are the affected nodes. */
export function actionText(action: PlanAction, members: readonly string[]): string {
  const forText =
    'forMs' in action && action.forMs !== undefined ? ` for ${formatDuration(action.forMs)}` : '';
  switch (action.type) {
    case 'kill':
      return `${action.powerLoss ? 'power loss of' : 'kill'} ${membersText(members)}`;
    case 'restart':
    case 'resume':
    case 'pause':
      return `${action.type} ${membersText(members)}${forText}`;
    case 'partition': {
      const way = { both: '', in: ', deaf', out: ', mute' }[action.kind];
      return `partition ${membersText(members)}${way}${forText}`;
    }
    case 'heal':
      return action.name === undefined ? 'heal all partitions' : `heal partition ${action.name}`;
    case 'leave':
    case 'join':
      return `${membersText(members)} ${members.length === 1 ? `${action.type}s` : action.type}`;
    case 'weather':
      return `weather: ${conditionsText(action.conditions)}${forText}`;
    case 'event':
      return action.count === 1
        ? 'a user event'
        : `${action.count} user events, ${formatDuration(action.everyMs)} apart`;
    default:
      return unreachable(action);
  }
}

function membersText(members: readonly string[]): string {
  if (members.length === 0) return 'nobody';
  if (members.length <= NAMES_SHOWN) return members.join(', ');
  return `${members.length} nodes`;
}

/** Summarises the conditions that differ from a fault-free network. */
export function conditionsText(conditions: Partial<NetworkConditions>): string {
  const parts = Object.entries(CONDITION_LABELS).flatMap(([key, [word, kind]]) => {
    const value = conditions[key as keyof NetworkConditions];
    if (value === undefined || !Number.isFinite(value)) return [];
    return [`${word} ${conditionValueText(value, kind)}`];
  });
  return parts.length === 0 ? 'calm' : parts.join(', ');
}

function conditionValueText(value: number, kind: 'time' | 'share' | 'bytes'): string {
  if (kind === 'share') return percent(value);
  if (kind === 'time') return formatDuration(value);
  return `${value} B`;
}

/** The label and unit of each network condition. */
const CONDITION_LABELS = {
  latencyMs: ['latency', 'time'],
  jitterMs: ['jitter', 'time'],
  tailMs: ['tail', 'time'],
  loss: ['loss', 'share'],
  duplicate: ['duplicates', 'share'],
  corrupt: ['corruption', 'share'],
  mtuBytes: ['MTU', 'bytes'],
  streamRefuse: ['streams refused', 'share'],
  streamCut: ['streams cut', 'share'],
  streamHalfOpen: ['streams half open', 'share'],
  streamLatencyMs: ['stream latency', 'time'],
} as const satisfies Record<
  keyof NetworkConditions,
  readonly [word: string, kind: 'time' | 'share' | 'bytes']
>;

/** Formats a fraction as a percentage: 5 %, 0.1 %. */
function percent(share: number): string {
  return `${Number((share * 100).toFixed(3))} %`;
}

/** Formats a duration: 0.84 s, 12.3 s, 4 min 5 s. */
export function seconds(ms: number | null): string {
  if (ms === null) return '–';
  if (ms < 9_995) return `${(ms / 1000).toFixed(2)} s`;
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`;
  const whole = Math.round(ms / 1000);
  return `${Math.floor(whole / 60)} min ${whole % 60} s`;
}

/** Formats a data rate: 840 B/s, 1.24 kB/s. */
export function bytes(value: number): string {
  if (value < 1000) return `${Math.round(value)} B/s`;
  if (value < 1_000_000) return `${threeDigits(value / 1000)} kB/s`;
  return `${threeDigits(value / 1_000_000)} MB/s`;
}

/** Formats a rate per second. */
export function perSecond(value: number): string {
  return `${threeDigits(value)} /s`;
}

/** Formats a number with three significant digits. */
function threeDigits(value: number): string {
  if (value === 0) return '0';
  if (value >= 100) return value.toFixed(0);
  if (value >= 10) return value.toFixed(1);
  return value >= 0.01 ? value.toFixed(2) : value.toFixed(4);
}
