// A node that stops or crashes forgets its events, so it saves the name and the time of each name's newest one.

import type { SavedEventName } from '../config.ts';
import { whole, wholeNumber } from './line-syntax.ts';

const PREFIX = '# event-name: ';

export function eventNameLine({ ltime, sentSeconds, name }: SavedEventName): string | undefined {
  return whole(`${PREFIX}${ltime} ${sentSeconds} ${name}`);
}

/** Returns undefined for any other line, and for a damaged one. */
export function eventNameOf(line: string): SavedEventName | undefined {
  if (!line.startsWith(PREFIX)) return undefined;
  const [time = '', seconds = '', ...words] = line.slice(PREFIX.length).split(' ');
  const ltime = wholeNumber(time);
  const sentSeconds = wholeNumber(seconds);
  if (ltime === undefined || sentSeconds === undefined || words.length === 0) return undefined;
  return { ltime, sentSeconds, name: words.join(' ') };
}
