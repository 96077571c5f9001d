export const HOUR_MS = 3_600_000;
export const MIN_HOURS = 1 / 12;
const MAX_DEFAULT_HOURS = 6;

/** The time ranges that the user can select, in hours. */
export const HOURS: readonly number[] = [MIN_HOURS, 1, MAX_DEFAULT_HOURS, 24, 168];

/** The shortest range that shows a history of this length, so that the timelines of a new agent are readable. */
export function defaultHours(historyMs: number): number {
  return Math.min(MAX_DEFAULT_HOURS, ...HOURS.filter((hours) => hours * HOUR_MS >= historyMs));
}

export function rangeLabelOf(hours: number): string {
  if (hours < 1) return `${hours * 60} min`;
  return hours > 24 ? `${hours / 24} days` : `${hours} h`;
}
