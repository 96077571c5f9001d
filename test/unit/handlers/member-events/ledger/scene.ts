import '../../../../support/checked-ledger.ts';
import type { MemberEventType, MemberInfo } from '../../../../../src/events/event.ts';
import { MemberLedger } from '../../../../../src/handlers/member-events/ledger/ledger.ts';
import { stateAtStart } from '../../../../../src/handlers/member-events/ledger/records.ts';
import type {
  Delivery,
  LedgerRecord,
  Subscriber,
} from '../../../../../src/handlers/member-events/ledger/types.ts';
import { readMembers, savedMember } from '../../../../../src/handlers/member-events/ledger-file.ts';
import { workJson, workOfJson } from '../../../../../src/handlers/restart/carried-work.ts';
import { member } from '../../../events/samples.ts';
import { fakeView } from './fake-view.ts';

export const TIMEOUT_MS = 30_000;

/** A handler that takes the events in `types`, such as `join leave`. */
export function handler(key: string, types: string, more: Partial<Subscriber> = {}): Subscriber {
  const all = types.split(' ').map((type) => `member-${type}` as MemberEventType);
  return {
    key,
    types: new Set(all),
    selects: () => true,
    twinSelects: () => false,
    timeoutMs: TIMEOUT_MS,
    isConcurrent: false,
    isSerial: false,
    ...more,
  };
}

const STATUSES = { join: 'alive', update: 'alive', leave: 'left', failed: 'failed', reap: 'left' } as const;

/** Gives each name its own port, because a new name at a known address replaces that member. */
export const placeOf = (name: string) => ({ port: 7946 + Number.parseInt(name, 36) - 10 });

/** Drives a ledger in virtual time. A delivery is formatted as `HANDLER TYPE MEMBERS`; `TYPE*` marks a catch-up event. */
export class Scene {
  view = fakeView();
  ledger = new MemberLedger(this.view, stateAtStart(0, []));
  now = 0;
  readonly written: LedgerRecord[] = [];
  readonly expired: string[] = [];
  readonly replaced: object[] = [];
  #handlers: Subscriber[] = [];
  readonly #running: Delivery[] = [];

  constructor(...handlers: Subscriber[]) {
    this.reload(...handlers);
  }

  get running(): string[] {
    return this.#running.map(
      ({ key, event: { type, members, catchUp } }) =>
        `${key} ${type.slice('member-'.length)}${catchUp ? '*' : ''} ${members.map(({ name }) => name)}`,
    );
  }

  reload(...handlers: Subscriber[]): this {
    this.#handlers = handlers;
    return this.input(() => this.ledger.configure(this.now, handlers));
  }

  event(type: keyof typeof STATUSES, names: string, fields: Partial<MemberInfo> = {}): this {
    const members = names
      .split(',')
      .map((name) => member(name, { status: STATUSES[type], ...placeOf(name), ...fields }));
    for (const one of members) {
      if (one.status === 'alive') this.view.table.set(one.name, one);
      else this.view.table.delete(one.name);
    }
    return this.input(() => this.ledger.event(this.now, { type: `member-${type}`, members }));
  }

  end(isOk: boolean, index = 0): this {
    const [{ notices }] = this.#running.splice(index, 1);
    return this.input(() => this.ledger.settle(this.now, notices, isOk));
  }

  /** Completes all runs successfully, including runs that become unblocked, and returns the runs. */
  drain(): string[] {
    const runs = [];
    for (; this.#running.length > 0; this.end(true)) runs.push(this.running[0]);
    return runs;
  }

  pass(ms: number): this {
    const end = this.now + ms;
    for (let ticks = 0; this.ledger.nextDeadline() <= end; ticks += 1) {
      if (ticks > 100) throw new Error('the deadline does not advance');
      this.now = Math.max(this.now, this.ledger.nextDeadline());
      this.input(() => this.ledger.tick(this.now));
    }
    this.now = end;
    return this;
  }

  review(): this {
    return this.input(() => this.ledger.review(this.now));
  }

  sync(key: string): this {
    return this.input(() => this.ledger.sync(this.now, key));
  }

  /** Simulates a crash by rebuilding the ledger from only the written records. */
  crash(handlers = this.#handlers, isPowerCut = false): this {
    this.#running.length = 0;
    this.view = fakeView();
    const records = new Map(this.written.map((record) => [record.id, record]));
    const clock = { wall: () => this.now + 1e12, hostNow: () => this.now };
    const json = [...records.values()].map((record) => savedMember(record, { clock, bootId: 'old' }));
    const saved = readMembers(json, { clock, bootId: isPowerCut ? 'new' : 'old' });
    this.ledger = new MemberLedger(this.view, stateAtStart(this.now, saved), saved);
    return this.reload(...handlers);
  }

  reboot(): this {
    return this.crash(this.#handlers, true);
  }

  restart(forgetful: string[] = []): this {
    const work = workOfJson(JSON.parse(JSON.stringify(workJson({ ledger: this.ledger.state, jobs: [] }))));
    if (work === undefined) throw new Error('the state does not match its schema');
    this.ledger = new MemberLedger(this.view, work.ledger, this.ledger.records());
    this.input(() => this.ledger.configure(this.now, this.#handlers));
    for (const key of forgetful) this.input(() => this.ledger.lostMemory(key));
    return this.input(() => this.ledger.resume([...this.view.table.values()]));
  }

  /** The problems that `health` would report, formatted as `HANDLER CAUSE MEMBERS`. */
  get problems(): string[] {
    return this.#handlers.flatMap(({ key }) =>
      Object.entries(this.ledger.outstanding(this.now, key)).flatMap(([cause, names]) =>
        names.length > 0 ? `${key} ${cause} ${names}` : [],
      ),
    );
  }

  input(action: () => void): this {
    action();
    const { deliveries, changes, expired, replaced } = this.ledger.take(this.now);
    this.#running.push(...deliveries);
    this.replaced.push(...replaced);
    this.written.push(...changes);
    for (const [key, names] of expired) this.expired.push(`${key} ${names}`);
    return this;
  }
}

export const WEB = { tags: new Map([['role', 'web']]) };
export const DB = { tags: new Map([['role', 'db']]) };
export const ONLY_WEB = { selects: ({ tags }: MemberInfo) => tags.get('role') === 'web' };
export const LIST = handler('list', 'join leave failed');
export const ALERT = handler('alert', 'failed');
export const PAIR = [handler('add', 'join'), handler('remove', 'leave failed')];

/** A scene in which the handlers have finished the joins of the web servers `a` and `b`. */
export function settled(...handlers: Subscriber[]): Scene {
  const scene = new Scene(...handlers).event('join', 'a,b', WEB);
  scene.drain();
  return scene;
}
