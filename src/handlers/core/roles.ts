import type { MemberEventType } from '../../events/event.ts';
import type { Subscriber } from './types.ts';

/** Infers from the handlers' event filters which of them maintain a list together. */
export class HandlerRoles {
  readonly #subscribers: ReadonlyMap<string, Subscriber>;

  constructor(subscribers: ReadonlyMap<string, Subscriber>) {
    this.#subscribers = subscribers;
  }

  takes(key: string, type: MemberEventType): boolean {
    return this.#subscribers.get(key)?.types.has(type) === true;
  }

  removes(key: string): boolean {
    return this.takes(key, 'member-leave') || this.takes(key, 'member-failed');
  }

  isPair(adding: string, removing: string): boolean {
    const addsOnly = this.takes(adding, 'member-join') && !this.removes(adding);
    return addsOnly && this.removes(removing) && !this.takes(removing, 'member-join');
  }

  /** True if `other` may have to undo a run of `key`. A separate update script may add a member, as a join script does. */
  canUndo(other: string, key: string, type: MemberEventType): boolean {
    const updatesOnly = type === 'member-update' && !this.removes(key) && !this.takes(other, type);
    return this.sharesList(key, other) || (updatesOnly && this.removes(other));
  }

  sharesList(key: string, other: string): boolean {
    return key === other || this.isPair(key, other) || this.isPair(other, key);
  }
}
