// Human-readable durations and lists.

import { plural } from './text.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** Formats a duration as `0.4s`, `12s`, `3m`, `2h 5m` or `3 days`. */
export function span(ms: number): string {
  const clamped = Math.max(0, ms);
  if (clamped < 10 * SECOND) return `${Math.round(clamped / 100) / 10}s`;
  if (clamped < 2 * MINUTE) return `${Math.round(clamped / SECOND)}s`;
  if (clamped < HOUR) return `${Math.floor(clamped / MINUTE)}m`;
  const minutes = Math.floor((clamped % HOUR) / MINUTE);
  if (clamped < DAY) return `${Math.floor(clamped / HOUR)}h${minutes === 0 ? '' : ` ${minutes}m`}`;
  return plural(Math.floor(clamped / DAY), 'day');
}

/** The maximum number of names shown in a list. Further names appear only as a count. */
const MAX_NAMES = 5;

/** Formats names as `a`, `a and b` or `a, b, c, d, e and 12 others`. */
export function listed(names: readonly string[]): string {
  const shown = names.slice(0, MAX_NAMES);
  const more = names.length - shown.length;
  const words = more === 0 ? shown : [...shown, plural(more, 'other')];
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`;
}

export function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
