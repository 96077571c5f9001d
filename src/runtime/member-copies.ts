import { ownMember } from '../events/application-readers.ts';
import type { MemberInfo } from '../events/event.ts';

/**
 * Copies the node's member list for an application, which therefore cannot change the node's own objects. A member is
 * copied once after each change. The copies are frozen, because later calls return them again.
 */
export class MemberCopies {
  readonly #copies = new WeakMap<MemberInfo, MemberInfo>();
  #original: readonly MemberInfo[] = [];
  #list: readonly MemberInfo[] = [];

  of(members: readonly MemberInfo[]): MemberInfo[] {
    if (members !== this.#original) {
      this.#original = members;
      this.#list = members.map((member) => this.#copyOf(member));
    }
    return [...this.#list];
  }

  #copyOf(member: MemberInfo): MemberInfo {
    const copy = this.#copies.get(member) ?? Object.freeze(ownMember(member));
    this.#copies.set(member, copy);
    return copy;
  }
}
