import { byName } from '../base/text.ts';
import type { MemberEvent, MemberEventType, MemberInfo } from './event.ts';

/**
 * The maximum number of buffered member status changes. Above this limit, the buffered changes are emitted early to
 * limit memory use.
 */
export const MAX_BUFFERED_TRANSITIONS = 8192;

interface Transition {
  readonly type: MemberEventType;
  readonly member: MemberInfo;
}

/**
 * Buffers the member status changes of one coalescing window. Each member's changes stay in order. If consecutive changes
 * have the same type, only the latest change is kept. `take` clears the window, so no change is reported twice.
 */
export class BufferedMembers {
  readonly #byName = new Map<string, Transition[]>();
  #size = 0;

  get full(): boolean {
    return this.#size >= MAX_BUFFERED_TRANSITIONS;
  }

  add(type: MemberEventType, member: MemberInfo): void {
    const transitions = this.#byName.get(member.name);
    if (transitions === undefined) {
      this.#byName.set(member.name, [{ type, member }]);
      this.#size += 1;
      return;
    }
    if (transitions.at(-1)?.type === type) {
      transitions[transitions.length - 1] = { type, member };
      return;
    }
    transitions.push({ type, member });
    this.#size += 1;
  }

  /**
   * Converts the buffered changes into as few events as possible and clears the window. The first pass emits the first
   * change of every member, the second pass emits the second change, and so on. Each pass emits one event per change
   * type, in the order in which the types first appear. The members in an event are sorted by name.
   */
  take(): MemberEvent[] {
    const histories = [...this.#byName.values()];
    this.#byName.clear();
    this.#size = 0;
    const events: MemberEvent[] = [];
    for (let round = 0, left = histories; left.length > 0; round += 1) {
      const groups = new Map<MemberEventType, MemberInfo[]>();
      left = left.filter((history) => {
        const transition = history[round];
        if (transition === undefined) return false;
        groups.getOrInsert(transition.type, []).push(transition.member);
        return true;
      });
      for (const [type, members] of groups) events.push({ type, members: members.sort(byName) });
    }
    return events;
  }
}
