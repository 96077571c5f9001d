// Parses command-line times in the host's time zone.

import { parseDuration } from '../../../base/duration.ts';

export const TIME_FORMATS = '2h, 3d, 22:00, yesterday, 2026-12-22 or "2026-12-22 22:00"';

const DAY_MS = 24 * 60 * 60_000;

/** `2026-12-22` or `yesterday`. The groups are the year, the month, the day and the word. */
const DAY = String.raw`(?:(\d{4})-(\d\d)-(\d\d)|(today|yesterday))`;
/** `9:30` or `22:00:15`. The groups are the hours, the minutes and the seconds. */
const TIME_OF_DAY = String.raw`(\d\d?):(\d\d)(?::(\d\d))?`;
/** `yesterday` or `2026-12-22 22:00` */
const DATE = new RegExp(`^${DAY}(?:[ T]${TIME_OF_DAY})?$`);
const CLOCK = new RegExp(`^${TIME_OF_DAY}$`);
/** `2026-12-22T22:00:00Z` or `2026-12-22T22:00+01:00` */
const WITH_ZONE = /^\d{4}-.*(?:Z|[+-]\d\d:\d\d)$/;

/**
 * Parses a time, or returns undefined if the text is invalid. A duration is subtracted from `now`. A time without a
 * date means the most recent occurrence of that time. If `after` is given, a time without a date instead means the
 * first occurrence that is later than `after`.
 */
export function parseTime(text: string, now: Date, after?: Date): Date | undefined {
  const ago = agoMs(text);
  if (ago !== undefined) return new Date(now.getTime() - ago);
  const clock = CLOCK.exec(text);
  if (clock !== null) {
    const [, ...time] = clock;
    const from = after ?? now;
    const found = at(from.getFullYear(), from.getMonth(), from.getDate(), time);
    if (found === undefined) return undefined;
    found.setDate(found.getDate() + dayShift(found, now, after));
    return found;
  }
  if (WITH_ZONE.test(text)) {
    const zoned = new Date(text);
    return Number.isNaN(zoned.getTime()) ? undefined : zoned;
  }
  const [, year, month, date, word, ...time] = DATE.exec(text) ?? [];
  if (word !== undefined) {
    const back = word === 'yesterday' ? 1 : 0;
    return at(now.getFullYear(), now.getMonth(), now.getDate() - back, time);
  }
  if (year === undefined) return undefined;
  const found = at(Number(year), Number(month) - 1, Number(date), time);
  // Reject dates such as April 31, which `Date` rolls over into the next month.
  return found?.getDate() === Number(date) && found.getMonth() === Number(month) - 1 ? found : undefined;
}

/** Returns the number of days to add, so that a time without a date is later than `after`, or else not in the future. */
function dayShift(time: Date, now: Date, after: Date | undefined): number {
  if (after !== undefined) return time <= after ? 1 : 0;
  return time > now ? -1 : 0;
}

/** Parses a Go duration such as `2h30m`, extended with days. */
function agoMs(text: string): number | undefined {
  const [, days, rest = ''] = /^(?:(\d{1,5})d)?(.*)$/.exec(text) ?? [];
  try {
    const ms =
      (days === undefined ? 0 : Number(days) * DAY_MS) +
      (days !== undefined && rest === '' ? 0 : parseDuration(rest));
    return ms >= 0 && ms < Date.now() ? ms : undefined;
  } catch {
    return undefined;
  }
}

function at(
  year: number,
  month: number,
  date: number,
  [hours = '0', minutes = '0', seconds = '0']: readonly (string | undefined)[],
): Date | undefined {
  const isTime = Number(hours) < 24 && Number(minutes) < 60 && Number(seconds) < 60;
  return isTime ? new Date(year, month, date, Number(hours), Number(minutes), Number(seconds)) : undefined;
}
