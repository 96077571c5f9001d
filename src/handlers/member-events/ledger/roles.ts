// Infers from the handlers' event filters which of them maintain a list together.

import type { MemberEventType } from '../../../events/event.ts';
import { isPresence, isRemoval, type Notice, type Subscriber } from './types.ts';

type Types = ReadonlySet<MemberEventType>;

export function takesRemovals(types: Types): boolean {
  return types.has('member-leave') || types.has('member-failed');
}

export function addsAndRemoves(types: Types): boolean {
  return types.has('member-join') && takesRemovals(types);
}

/** True if the handler gets a leave for a live member that leaves its selection. An alert takes no joins, and so gets none. */
export function takesJoinsAndLeaves(types: Types): boolean {
  return types.has('member-join') && types.has('member-leave');
}

/** True if the handler keeps a failed member until its leave, which never comes once the member has been replaced. */
export function awaitsLeave(types: Types): boolean {
  return types.has('member-leave') && !types.has('member-failed') && !types.has('member-reap');
}

const onlyAdds = (types: Types): boolean => types.has('member-join') && !takesRemovals(types);
const onlyRemoves = (types: Types): boolean => takesRemovals(types) && !types.has('member-join');

function isPair(a: Types, b: Types): boolean {
  return (onlyAdds(a) && onlyRemoves(b)) || (onlyRemoves(a) && onlyAdds(b));
}

/** True if two scripts may edit one file: a join script and a removal script, or separate leave and failure scripts. */
export function mayShareFile(a: Types, b: Types): boolean {
  const splitRemovals = onlyRemoves(a) && onlyRemoves(b) && ![...a].some((type) => b.has(type));
  return isPair(a, b) || splitRemovals;
}

/** True if a run of `first` on this event may change the list of `second`: one adds members, and only the other removes them. */
function isPartner(first: Types, second: Types, type: MemberEventType): boolean {
  if (second.has(effectOf(first, type))) return false;
  if (!isPresence(type)) return second.has('member-join') && !first.has('member-join');
  const opposites = [...second].filter(
    takesRemovals(second) ? isRemoval : (other) => other === 'member-reap',
  );
  return opposites.length > 0 && !opposites.some((other) => first.has(other));
}

/** Returns the type that an event counts as. An update counts as a join if the handler takes joins, as both may add a member. */
export function effectOf(types: Types, type: MemberEventType): MemberEventType {
  return type === 'member-update' && types.has('member-join') ? 'member-join' : type;
}

function distinctTypes(subscribers: readonly Subscriber[]): Types[] {
  return [...new Map(subscribers.map(({ types }) => [[...types].sort().join(), types])).values()];
}

export class HandlerRoles {
  readonly subscribers = new Map<string, Subscriber>();
  /** For each removed handler with unfinished runs, the handlers whose list those runs may still change. */
  #successors = new Map<string, ReadonlySet<string>>();
  /** The subscribers' distinct sets of types. There are few, even among thousands of handlers. */
  #filters: readonly Types[] = [];

  /** Replaces the subscribers. Each one in `added` may be a removed handler after an edit, so its `pending` runs affect them. */
  replace(
    subscribers: readonly Subscriber[],
    added: readonly Subscriber[],
    pending: readonly Notice[],
  ): void {
    this.subscribers.clear();
    for (const subscriber of subscribers) this.subscribers.set(subscriber.key, subscriber);
    const removed = new Set(pending.map(({ key }) => key).filter((key) => !this.subscribers.has(key)));
    this.#filters = distinctTypes(subscribers);
    const isAdded = new Set(added);
    const addedFilters = distinctTypes(added);
    const successors = new Set(
      subscribers
        .filter((other) => isAdded.has(other) || addedFilters.some((types) => isPair(types, other.types)))
        .map(({ key }) => key),
    );
    this.#successors = new Map(
      [...removed].map((key) => [key, this.#successors.get(key)?.union(successors) ?? successors]),
    );
  }

  /** True if this run may change the list of `subscriber`. */
  affects({ key, type }: Pick<Notice, 'key' | 'type'>, subscriber: Subscriber): boolean {
    const runner = this.subscribers.get(key);
    if (runner === undefined) return this.#successors.get(key)?.has(subscriber.key) === true;
    return runner === subscriber || isPartner(runner.types, subscriber.types, type);
  }

  /** True if the handler, alone or with another, adds members on a join and removes them only on a reap. */
  listsUntilReap({ types }: Subscriber): boolean {
    const isList = (adder: Types, remover: Types): boolean =>
      onlyAdds(adder) && remover.has('member-reap') && !takesRemovals(remover);
    return this.#filters.some((other) => isList(types, other) || isList(other, types));
  }

  /** True if the handler may maintain a member list. Any leave script counts, as it may prune a list that another program fills. */
  mayKeepList(key: string): boolean {
    const subscriber = this.subscribers.get(key);
    if (subscriber === undefined) return false;
    return (
      subscriber.types.has('member-leave') || this.keepsList(subscriber) || this.listsUntilReap(subscriber)
    );
  }

  /** True if the handler, alone or in a pair, both adds and removes members. An alert script does not. */
  keepsList({ types }: Subscriber): boolean {
    return addsAndRemoves(types) || this.#filters.some((other) => isPair(types, other));
  }
}
