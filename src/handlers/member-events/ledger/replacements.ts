import type { Millis } from '../../../base/machine.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { placeOf } from './reconcile.ts';
import { awaitsLeave, type HandlerRoles } from './roles.ts';
import type { Rows } from './rows.ts';
import type { Sender } from './sender.ts';
import type { ClusterView, MissedLeave, Row, Subscriber } from './types.ts';

/** Ends the absent members whose address has passed to another name. The join and the reap may come in either order. */
export class Replacements {
  /** The caller logs and removes these. */
  readonly missed: MissedLeave[] = [];
  readonly #view: ClusterView;
  readonly #roles: HandlerRoles;
  readonly #rows: Rows;
  readonly #sender: Sender;

  constructor(view: ClusterView, roles: HandlerRoles, rows: Rows, sender: Sender) {
    this.#view = view;
    this.#roles = roles;
    this.#rows = rows;
    this.#sender = sender;
  }

  /** A script that keys by address would delete the new host if the old name's removal came after its join. */
  beforePresence(now: Millis, members: readonly MemberInfo[]): void {
    const absent = this.#awaitingLeaves().length > 0 ? this.#rows.departed : this.#rows.unseen;
    if (absent.size === 0) return;
    const owners = new Map<string, string[]>();
    for (const member of members) {
      const [place, known] = [placeOf(member), this.#rows.get(member.name)];
      if (known?.state !== 'live' || placeOf(known.member) !== place)
        owners.set(place, [...(owners.get(place) ?? []), member.name]);
    }
    const names = new Set(members.map(({ name }) => name));
    for (const row of absent) {
      const { member } = row;
      const successors = owners.get(placeOf(member));
      if (successors === undefined || names.has(member.name) || this.#view.liveMember(member.name)) continue;
      for (const successor of successors) {
        if (row.isUnseen) this.#sender.replaced(now, this.#rows.edit(row), successor);
        this.#sendLeaves(now, row, successor, row.isUnseen);
      }
    }
  }

  afterReap(now: Millis, members: readonly MemberInfo[]): void {
    let owners: ReadonlyMap<string, string> | undefined;
    for (const member of this.#awaitingLeaves().length > 0 ? members : []) {
      const row = this.#rows.get(member.name);
      if (row?.state !== 'failed' || this.#view.liveMember(member.name)) continue;
      owners ??= new Map(this.#view.liveMembers().map((live) => [placeOf(live), live.name]));
      const successor = owners.get(placeOf(member));
      if (successor !== undefined) this.#sendLeaves(now, row, successor, true);
    }
  }

  /** The removal script of a pair may be an alert, so it gets no leave that has not happened. */
  #sendLeaves(now: Millis, row: Row, successor: string, logsMissed: boolean): void {
    for (const subscriber of row.state === 'failed' ? this.#awaitingLeaves() : []) {
      const { key, types } = subscriber;
      const mark = row.marks.get(key);
      if (
        !mark ||
        mark.runs.some((run) => run.key === key && run.type === 'member-leave' && run.id > mark.since)
      )
        continue;
      if (types.has('member-join'))
        this.#sender.finalLeave(now, this.#rows.edit(row), subscriber, successor, this.#rows.get(successor));
      else if (logsMissed) this.missed.push({ key, name: row.member.name, successor });
    }
  }

  #awaitingLeaves(): Subscriber[] {
    return [...this.#roles.subscribers.values()].filter(
      (one) => awaitsLeave(one.types) && this.#roles.keepsList(one),
    );
  }
}
