import { byName } from '../base/text.ts';
import type { MemberEvent, MemberEventType, MemberInfo } from './event.ts';

/** Beyond this many held transitions they are released early, which bounds memory in a huge cluster. */
export const MAX_HELD_TRANSITIONS = 8192;

interface Transition {
  readonly type: MemberEventType;
  readonly member: MemberInfo;
}

/**
 * The member transitions of one window, in order per member. Consecutive transitions of the same type are merged into
 * the latest. `take` clears the window, so nothing is reported twice.
 */
export class HeldMembers {
  readonly #byName = new Map<string, Transition[]>();
  #size = 0;

  get full(): boolean {
    return this.#size >= MAX_HELD_TRANSITIONS;
  }

  hold(type: MemberEventType, member: MemberInfo): void {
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
   * Empties the window into as few events as possible. Round n holds every member's nth transition, with one event per
   * type. Types are ordered by first appearance in the round, and members by name.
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
        const group = groups.get(transition.type);
        if (group === undefined) groups.set(transition.type, [transition.member]);
        else group.push(transition.member);
        return true;
      });
      for (const [type, members] of groups) events.push({ type, members: members.sort(byName) });
    }
    return events;
  }
}
