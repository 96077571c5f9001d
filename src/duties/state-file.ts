import { join } from 'node:path';
import { messageOf } from '../base/errors.ts';
import { parseRecentlySeen } from '../policy/recent-members.ts';
import { StateFile } from '../system/state-file.ts';
import type { DutyState } from './core/duties.ts';

/** The file in the state directory that stores the duty state. */
const FILE = 'duties.json';

/** Persists the duty state across restarts. File errors are logged once and are not fatal. */
export class DutyStateFile {
  readonly #file: StateFile | undefined;
  readonly #now: () => Date;
  readonly #warn: (text: string) => void;
  #isFailing = false;

  /** @param directory the state directory, or an empty string if there is none */
  constructor(directory: string, now: () => Date, warn: (text: string) => void) {
    this.#file = directory === '' ? undefined : new StateFile(join(directory, FILE), warn);
    this.#now = now;
    this.#warn = warn;
  }

  read(): DutyState | undefined {
    try {
      const found = this.#file?.read();
      return found && parseState(found.values[0], this.#now().getTime());
    } catch (error) {
      this.#reportError(error);
      return undefined;
    }
  }

  write({ held, seen }: DutyState): void {
    const content = { at: this.#now().getTime(), held: Object.fromEntries(held), seen };
    try {
      this.#file?.write(() => [content]);
      this.#isFailing = false;
    } catch (error) {
      this.#reportError(error);
    }
  }

  #reportError(error: unknown): void {
    if (this.#isFailing) return;
    this.#isFailing = true;
    this.#warn(`${this.#file?.path}: ${messageOf(error)}; this node will release its duties after a restart`);
  }
}

/** Parses the saved state and ignores malformed data. If the clock was set back, no time counts as elapsed. */
function parseState(found: unknown, now: number): DutyState | undefined {
  const { at, held, seen } = (found ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof at !== 'number' || typeof held !== 'object' || held === null || !Array.isArray(seen)) {
    return undefined;
  }
  const agoMs = Math.max(0, now - at);
  return {
    held: new Map(
      Object.entries(held).filter(
        (entry): entry is [string, number] => Number.isSafeInteger(entry[1]) && entry[1] > 0,
      ),
    ),
    seen: parseRecentlySeen(seen, agoMs),
  };
}
