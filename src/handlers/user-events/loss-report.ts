import type { UserEvent } from '../../events/event.ts';
import { byTime, type Loss } from './lost.ts';
import type { LostList } from './lost-list.ts';

export interface NewestLoss extends Loss {
  /** Defined only for an entry of `event_handlers`: how many earlier events of this name it has also lost. */
  readonly earlier?: number;
}

/** A handler's lost events as the operator sees them, each part oldest first. */
export interface LossReport {
  /** The events that no later event of their name has overtaken. Only these are safe to rerun for every handler. */
  readonly newest: readonly NewestLoss[];
  readonly overtaken: readonly Loss[];
  readonly unlisted: ReadonlyMap<string, number>;
  /** The names of the missed events that the peers no longer have. */
  readonly gaps: readonly string[];
}

export function reportOf(list: LostList | undefined): LossReport {
  const losses = list?.losses.sort(byTime) ?? [];
  const newest = losses.filter(({ isOvertaken }) => !isOvertaken);
  const overtaken = losses.filter(({ isOvertaken }) => isOvertaken);
  const unlisted = new Map(list?.unlisted);
  const gaps = [...new Set(list?.gaps.map(({ name }) => name))];
  if (list?.rule !== 'entry') return { newest, overtaken, unlisted, gaps };
  const countOf = ({ name }: UserEvent): number =>
    overtaken.filter(({ event }) => event.name === name).length + (unlisted.get(name) ?? 0);
  const counted = newest.map((loss) => ({ ...loss, earlier: countOf(loss.event) }));
  return { newest: counted, overtaken: [], unlisted: new Map(), gaps };
}
