import type { MemberInfo } from '../../events/event.ts';
import { fingerprint } from '../../features/policy/view.ts';
import type { LedgerState, Mark, MemberRecord } from './types.ts';

export interface Entry {
  readonly id: number;
  /** The member as of its latest event. */
  member: MemberInfo;
  /** By the key of the handler. */
  readonly marks: Map<string, Mark>;
}

/** The members that some handler may list. This class finds the records that must be written again. */
export class Entries {
  readonly #byName = new Map<string, Entry>();
  /** The entries that may have changed since `takeChanges`, each with its record from before. */
  readonly #before = new Map<Entry, MemberRecord>();

  constructor(entries: readonly Entry[]) {
    for (const entry of entries) this.#byName.set(entry.member.name, entry);
  }

  get size(): number {
    return this.#byName.size;
  }

  get(name: string): Entry | undefined {
    return this.#byName.get(name);
  }

  /** The oldest entry comes first. */
  values(): IterableIterator<Entry> {
    return this.#byName.values();
  }

  /** Call this method before changing an entry's member or its set of marks. A new entry is added. */
  edit(entry: Entry): Entry {
    this.#byName.set(entry.member.name, entry);
    if (!this.#before.has(entry)) this.#before.set(entry, recordOf(entry));
    return entry;
  }

  records(): MemberRecord[] {
    return [...this.values()].map(recordOf);
  }

  /** Deletes the finished marks of the edited entries, and the entries without marks. Returns the records that differ. */
  takeChanges(isFinished: (entry: Entry, key: string, mark: Mark) => boolean): MemberRecord[] {
    const changes: MemberRecord[] = [];
    for (const [entry, before] of this.#before) {
      const { member, marks } = entry;
      for (const [key, mark] of marks) if (isFinished(entry, key, mark)) marks.delete(key);
      if (marks.size === 0) this.#byName.delete(member.name);
      const record = recordOf(entry);
      const isSameMember = member === before.member || fingerprint(member) === fingerprint(before.member);
      if (!isSameMember || record.handlers.join() !== before.handlers.join()) changes.push(record);
    }
    this.#before.clear();
    return changes;
  }
}

/** The state at an ordinary start: each handler may list its saved members, and none of them has been seen. */
export function stateAtStart(records: readonly MemberRecord[]): LedgerState {
  const kept = records.filter(({ handlers }) => handlers.length > 0);
  return {
    lastId: records.reduce((last, { id }) => Math.max(last, id), 0),
    live: [],
    unseen: kept.map(({ member }) => member.name),
    entries: kept.map(({ id, member, handlers }) => ({
      id,
      member,
      marks: Object.fromEntries(handlers.map((key) => [key, newMark()])),
    })),
    notices: [],
  };
}

function newMark(): Mark {
  return { state: 'known', settledId: 0 };
}

export function markOf({ marks }: Entry, key: string): Mark {
  const mark = marks.get(key) ?? newMark();
  marks.set(key, mark);
  return mark;
}

function recordOf({ id, member, marks }: Entry): MemberRecord {
  return { id, member, handlers: [...marks.keys()] };
}
