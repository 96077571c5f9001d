import { ipText } from '../../../../src/base/address.ts';
import type { MemberEvent, MemberInfo } from '../../../../src/events/event.ts';
import type { AgentEnd } from '../agent.ts';
import type { Host } from '../host.ts';
import { UnsyncedFile } from './file.ts';
import type { Line, Run } from './run.ts';

export interface Content {
  /** The address of each listed member. */
  readonly lines: Map<string, string>;
  /** The members whose line may be wrong because of a documented limit, until their next event. */
  readonly excused: Set<string>;
}

export interface Settings {
  readonly concurrency?: number;
  readonly timeout?: string;
  /** If true, no run fails or is dropped, although it may be slow. */
  readonly isReliable?: boolean;
}

export interface RunEnd {
  readonly hasWritten: boolean;
  /** True if the script's agent has crashed, and the next agent has started a run since. */
  readonly isOrphan: boolean;
}

/** How a kind of script differs from one that keys a file by name. */
export interface Kind {
  /** The settings without which the guarantee does not cover the script. */
  readonly settings?: Settings;
  /** By default, `member-reap`. */
  readonly ignoredEvent?: string;
  /** Replaces `List.begin`. */
  begin?(run: Run): (end: RunEnd) => void;
  onRemove?(content: Content, line: Line, run: Run): void;
  /** Called for each member event that the node releases. */
  onEvent?(event: MemberEvent): void;
  onEnd?(how: AgentEnd): void;
  /** True if the script is meant to keep this absent member. */
  keeps?(name: string): boolean;
  /** Starts a new process. Only a list in memory has this method. */
  restart?(): void;
}

export const isWebRole = (role: string | undefined): boolean => role === 'web' || role === 'cms';

export const emptyContent = (): Content => ({ lines: new Map(), excused: new Set() });

/** A file that idempotent scripts maintain. They add a member on a join, and remove it on a leave or a failure. */
export class List {
  /** The events of each handler, by the handler's name. */
  readonly handlers: ReadonlyMap<string, readonly string[]>;
  readonly kind: Kind;
  readonly file = new UnsyncedFile(emptyContent());
  /** The members whose record the disk has lost. They may stay listed. */
  readonly forgotten = new Set<string>();
  /** True if the handlers select only the roles `web` and `cms`. */
  isSelective: boolean;
  readonly host: Host;
  /** A script needs to add a member on an update only if members can enter its selection. */
  readonly #addsOnUpdate: boolean;

  constructor(
    host: Host,
    handlers: List['handlers'],
    isSelective: boolean,
    createKind: (list: List) => Kind,
  ) {
    this.host = host;
    this.handlers = handlers;
    this.isSelective = isSelective;
    this.#addsOnUpdate = isSelective;
    this.kind = createKind(this);
  }

  get names(): string[] {
    return [...this.file.content.lines.keys()];
  }

  /** Starts a run. Call the result when the script exits. */
  begin(run: Run): (end: RunEnd) => void {
    if (this.kind.begin !== undefined) return this.kind.begin(run);
    return ({ hasWritten, isOrphan }) => {
      if (hasWritten) this.write(this.edited(run, isOrphan));
    };
  }

  /** Returns the members that are missing, outdated or wrongly listed without an excuse. */
  errors(live: readonly MemberInfo[]): string[] {
    const { lines, excused } = this.file.content;
    const selected = live.filter(({ tags }) => this.#selects(tags.get('role')));
    const due = new Map(selected.map(({ name, addr }) => [name, ipText(addr)]));
    return differences(due, lines).filter(
      (name) => !excused.has(name) && (due.has(name) || !this.#mayStay(name)),
    );
  }

  /** Returns a copy of the file with the run's changes. */
  edited(run: Run, isOrphan: boolean): Content {
    const { lines, excused } = this.file.content;
    const content = { lines: new Map(lines), excused: new Set(excused) };
    const isUpdate = run.type === 'member-update';
    for (const line of run.type === (this.kind.ignoredEvent ?? 'member-reap') ? [] : run.lines) {
      if (isUpdate && !this.#addsOnUpdate && !lines.has(line.name)) continue;
      if (run.type === 'member-join' || (isUpdate && this.#selects(line.role)))
        content.lines.set(line.name, line.address);
      else {
        content.lines.delete(line.name);
        this.kind.onRemove?.(content, line, run);
      }
      content.excused[isOrphan ? 'add' : 'delete'](line.name);
    }
    if (isOrphan) for (const name of differences(lines, content.lines)) content.excused.add(name);
    return content;
  }

  write(content: Content): void {
    this.file.write(this.host.stage.world.now, content);
  }

  /** A new process has no outdated lines, so a lost record does not excuse a list in memory. */
  #mayStay(name: string): boolean {
    return (this.forgotten.has(name) && this.kind.restart === undefined) || this.kind.keeps?.(name) === true;
  }

  #selects(role: string | undefined): boolean {
    return !this.isSelective || isWebRole(role);
  }
}

export function differences(a: ReadonlyMap<string, unknown>, b: ReadonlyMap<string, unknown>): string[] {
  return [...new Set([...a.keys(), ...b.keys()])].filter((name) => a.get(name) !== b.get(name));
}
