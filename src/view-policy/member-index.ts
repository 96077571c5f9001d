import type { MemberInfo } from '../events/event.ts';
import { placeOf } from './entries.ts';
import { changeBetween } from './view.ts';

/** Finds members by name and by address. Only the members that have changed are indexed again. */
export class MemberIndex {
  readonly #byName = new Map<string, MemberInfo>();
  /** The sorted names of the alive members at each place. */
  readonly #byPlace = new Map<string, readonly string[]>();
  #members: readonly MemberInfo[] = [];

  update(members: readonly MemberInfo[]): this {
    if (members === this.#members) return this;
    const { added, changed, removed } = changeBetween(this.#members, members);
    this.#members = members;
    for (const { name } of [...removed, ...changed]) this.#remove(name);
    for (const member of [...added, ...changed]) this.#add(member);
    return this;
  }

  get(name: string): MemberInfo | undefined {
    return this.#byName.get(name);
  }

  /** The name of the alive member at a place. If there are several, returns the last name. */
  ownerOf(place: string): string | undefined {
    return this.#byPlace.get(place)?.at(-1);
  }

  #add(member: MemberInfo): void {
    this.#byName.set(member.name, member);
    if (member.status !== 'alive') return;
    const place = placeOf(member);
    this.#byPlace.set(place, [...(this.#byPlace.get(place) ?? []), member.name].sort());
  }

  #remove(name: string): void {
    const place = placeOf(this.#byName.get(name) as MemberInfo);
    const others = this.#byPlace.get(place)?.filter((other) => other !== name) ?? [];
    this.#byName.delete(name);
    if (others.length > 0) this.#byPlace.set(place, others);
    else this.#byPlace.delete(place);
  }
}
