import { ipText } from '../../../../src/base/address.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';

const JOIN = ['member-join'];
const REMOVALS = ['member-leave', 'member-failed'];

/** The handler configurations that can maintain a list. Each entry has one array of events per handler. */
export const FORMS = {
  script: [[...JOIN, ...REMOVALS]],
  pair: [JOIN, REMOVALS],
  updated: [['*']],
} as const;

/** A file that idempotent scripts maintain. They add a member on a join, and remove it on a leave or a failure. */
export class List {
  /** The events of each handler, by the handler's name. */
  readonly handlers: ReadonlyMap<string, readonly string[]>;
  /** The address of each listed member. */
  readonly lines = new Map<string, string>();
  /** The members whose record the disk has lost. They may stay listed. */
  readonly forgotten = new Set<string>();
  /** The members whose line a crashed agent's script has changed after the next start. */
  readonly overwritten = new Set<string>();
  /** True if the handlers select only the roles `web` and `app`. */
  isSelective: boolean;
  /** A script needs to add a member on an update only if members can enter its selection. */
  readonly #addsOnUpdate: boolean;

  constructor(form: keyof typeof FORMS, isSelective: boolean) {
    this.handlers = new Map(FORMS[form].map((events, at) => [`${form}${at + 1}`, events]));
    this.isSelective = isSelective;
    this.#addsOnUpdate = isSelective;
  }

  selects(role: string | undefined): boolean {
    return !this.isSelective || role === 'web' || role === 'app';
  }

  /** Applies one line of the script's input to the list. */
  apply(type: string, [name = '', address = '', role]: readonly string[], isOrphan: boolean): void {
    if (type === 'member-reap') return;
    if (type === 'member-update' && !this.#addsOnUpdate && !this.lines.has(name)) return;
    if (type === 'member-join' || (type === 'member-update' && this.selects(role)))
      this.lines.set(name, address);
    else this.lines.delete(name);
    this.overwritten[isOrphan ? 'add' : 'delete'](name);
  }

  /** Returns the members that are missing, outdated or wrongly listed, unless `forgotten` or `overwritten` explains the error. */
  errors(live: readonly MemberInfo[]): string[] {
    const selected = live.filter(({ tags }) => this.selects(tags.get('role')));
    const due = new Map(selected.map(({ name, addr }) => [name, ipText(addr)]));
    return [...new Set([...due.keys(), ...this.lines.keys()])].filter(
      (name) =>
        due.get(name) !== this.lines.get(name) &&
        !this.overwritten.has(name) &&
        (due.has(name) || !this.forgotten.has(name)),
    );
  }
}
