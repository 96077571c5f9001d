import type { MemberInfo } from '../events/event.ts';

/** Beyond this number of changes between two reads, the list is built again. */
const MAX_CHANGES = 256;

export interface MemberSource {
  /** All members, sorted by name. */
  members(): MemberInfo[];
  /** The entry that `members` would return for this name. */
  listedMember(name: string): MemberInfo | undefined;
}

/**
 * The sorted member list, updated one member at a time. An unchanged member stays the same object, and an unchanged list
 * stays the same array, so that readers can skip them by identity. A list that was returned never changes.
 */
export class MemberList {
  readonly #changed = new Set<string>();
  #list: readonly MemberInfo[] | undefined;

  changed(name: string): void {
    if (this.#list === undefined) return;
    this.#changed.add(name);
    if (this.#changed.size <= MAX_CHANGES) return;
    this.#changed.clear();
    this.#list = undefined;
  }

  read(source: MemberSource): readonly MemberInfo[] {
    this.#list ??= source.members();
    if (this.#changed.size === 0) return this.#list;
    const list = [...this.#list];
    for (const name of this.#changed) {
      const at = positionOf(list, name);
      const member = source.listedMember(name);
      list.splice(at, list[at]?.name === name ? 1 : 0, ...(member === undefined ? [] : [member]));
    }
    this.#changed.clear();
    this.#list = list;
    return list;
  }
}

/** The index of the first member whose name does not sort before `name`. */
function positionOf(list: readonly MemberInfo[], name: string): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((list[middle] as MemberInfo).name < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
