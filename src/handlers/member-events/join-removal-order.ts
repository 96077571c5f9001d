import { shownHandler } from '../../api/handlers.ts';
import type { Millis } from '../../base/machine.ts';
import type { MemberEventType } from '../../events/event.ts';
import type { Cancel } from '../../system/platform/clock.ts';
import type { HandlerContext } from '../context.ts';
import { mayShareFile } from './ledger/roles.ts';

/** The longest that a run waits for its turn, so that a slow script cannot delay a removal indefinitely. */
export const MAX_TURN_WAIT_MS: Millis = 10_000;

export interface Turn {
  /** Resolves when the run may start, or when the turn is ended. Undefined if the run may start at once. */
  readonly ready: Promise<void> | undefined;
  end(): void;
  /** If the turn has ended or was overtaken, waits for it again. `signal` ends the wait. */
  regain(signal: AbortSignal): Promise<void>;
}

interface Place {
  readonly name: string;
  readonly types: ReadonlySet<MemberEventType>;
  /** Lets the waiting run start. Undefined if the run is not waiting. */
  admit?: (() => void) | undefined;
}

/** Runs separate join and removal scripts one at a time, as Serf does, because they often edit the same file. */
export class JoinRemovalOrder {
  readonly #context: Pick<HandlerContext, 'clock' | 'log'>;
  /** The active and the waiting runs in order of arrival, at most one for each handler. */
  readonly #line = new Set<Place>();

  constructor(context: Pick<HandlerContext, 'clock' | 'log'>) {
    this.#context = context;
  }

  /** Adds a run to the line. With `isAdmitted`, the run starts at once, and only makes later runs wait. */
  take(name: string, types: ReadonlySet<MemberEventType>, isAdmitted = false): Turn {
    const place: Place = { name, types };
    const end = (): void => {
      place.admit?.();
      this.#remove([place]);
    };
    const regain = async (signal: AbortSignal): Promise<void> => {
      if (this.#line.has(place) || signal.aborted) return;
      signal.addEventListener('abort', end);
      await this.#enter(place, isAdmitted);
      signal.removeEventListener('abort', end);
    };
    return { ready: this.#enter(place, isAdmitted), end, regain };
  }

  #enter(place: Place, isAdmitted: boolean): Turn['ready'] {
    this.#line.add(place);
    if (isAdmitted || this.#ahead(place).length === 0) return undefined;
    const cancel: Cancel = this.#context.clock.after(MAX_TURN_WAIT_MS, () => this.#overtake(place));
    return new Promise<void>((resolve) => {
      place.admit = () => {
        place.admit = undefined;
        cancel();
        resolve();
      };
    });
  }

  /** Starts a run that has waited too long. The active runs that blocked it leave the line, so that they delay no other run. */
  #overtake(place: Place): void {
    const slow = this.#ahead(place).filter(({ admit }) => admit === undefined);
    for (const { name } of slow)
      this.#context.log(
        'WARN',
        `Handler '${shownHandler(place.name)}' has waited ${MAX_TURN_WAIT_MS / 1_000}s for handler '${shownHandler(name)}', and now runs at the same time. If both edit one file, an edit may be lost; make them faster, or lock the file with flock`,
      );
    place.admit?.();
    this.#remove(slow);
  }

  #remove(places: readonly Place[]): void {
    for (const place of places) this.#line.delete(place);
    for (const place of this.#line) if (place.admit && this.#ahead(place).length === 0) place.admit();
  }

  #ahead(place: Place): Place[] {
    const line = [...this.#line];
    return line.slice(0, line.indexOf(place)).filter(({ types }) => mayShareFile(types, place.types));
  }
}
