import { MAX_SETTINGS_BYTES, type SettingChange } from '../../../../src/api/settings.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { Copy, type Entry, totalSize } from '../../../../src/features/settings/core/copy.ts';
import { savedCopyOf } from '../../../../src/features/settings/core/messages.ts';
import type { CopyChange } from '../../../../src/features/settings/core/replica.ts';
import type { Host } from '../host.ts';
import type { Stage } from '../stage.ts';

const FILE = 'settings.json';

interface Write {
  readonly entry: Entry;
  /** The true time of the write, regardless of the writer's clock. */
  readonly time: number;
  /** The write of the same key that the writer had seen last. */
  readonly previous: Write | undefined;
  /** The hosts that have saved the write and keep their data. Only a later write may replace a write that has one. */
  readonly keepers: Set<Host>;
  /** True if the write was made during a long split. The other side's tombstones may expire before the sides meet. */
  readonly isInSplit: boolean;
  /** True once all hosts have agreed on a copy without the write. The write must then never return. */
  isSuperseded: boolean;
}

/** What the monitor knows about the copies of one host. */
interface Holdings {
  /** The copies that the host has had in memory and has not saved yet, oldest first. */
  unsaved: Copy[];
  /** The content of the settings file when the monitor last read it. */
  file: Uint8Array | undefined;
  /** Every `key=value` that the host has ever stored. A host without a state directory stores in memory. */
  readonly stored: Set<string>;
  /** The latest copy in memory. */
  last: Copy;
}

const idOf = ({ writer, seq }: Entry): string => `${writer}:${seq}`;
const textOf = ({ key, value, node }: Entry): string =>
  `${key}=${value?.slice(0, 20) ?? '(deleted)'} by ${node}`;

function descendsFrom(write: Write | undefined, ancestor: Write): boolean {
  return write !== undefined && (write === ancestor || descendsFrom(write.previous, ancestor));
}

/** Checks the copies against a record of all writes. The checks do not use the version vectors of the protocol. */
export class Monitor {
  /** The hosts that are absent for more than 30 days, and that may therefore lose their own writes. */
  readonly absent = new Set<Host>();
  /** True while two groups of hosts are running separately for more than 30 days. */
  isSplit = false;
  readonly #writes = new Map<string, Write>();
  readonly #holdings = new Map<Host, Holdings>();
  readonly #stage: Stage;
  readonly #retentionMs: Millis;

  constructor(stage: Stage, retentionMs: Millis) {
    this.#stage = stage;
    this.#retentionMs = retentionMs;
    for (const host of stage.hosts)
      this.#holdings.set(host, { unsaved: [], file: undefined, stored: new Set(), last: Copy.EMPTY });
  }

  started(host: Host, copy: Copy, isRestart: boolean): void {
    const holdings = this.#of(host);
    if (!isRestart) holdings.unsaved = [copy];
    else if (copy.digest !== holdings.last.digest)
      this.#stage.fail('restart-keeps', `the restart of ${host.name} has changed its settings`);
    holdings.last = copy;
  }

  changed(host: Host, { before, after, discarded }: CopyChange): void {
    const stage = this.#stage;
    const bytes = totalSize(after.live);
    if (bytes > 2 * MAX_SETTINGS_BYTES) stage.fail('bounded', `${host.name} has ${bytes} bytes`);
    if (discarded !== undefined) stage.count('discarded copy of the settings');
    // A write first appears in the copy of its writer.
    for (const entry of after.entries.values())
      if (!this.#writes.has(idOf(entry))) this.#wrote(before, entry);
    const holdings = this.#of(host);
    holdings.last = after;
    if (hasDisk(host)) holdings.unsaved.push(after);
    else this.#stored(host, after);
  }

  watchDisks(): void {
    for (const [host, holdings] of this.#holdings) {
      const file = host.machine.disk.durableFiles.get(FILE);
      if (file === holdings.file) continue;
      holdings.file = file;
      const digest = digestOf(file);
      // A saved copy includes the effect of all earlier copies.
      const count = holdings.unsaved.findLastIndex((copy) => copy.digest === digest) + 1;
      for (const copy of holdings.unsaved.splice(0, count)) this.#stored(host, copy);
    }
  }

  isOnDisk(host: Host, copy: Copy): boolean {
    return !hasDisk(host) || digestOf(host.machine.disk.files.get(FILE)) === copy.digest;
  }

  losesDisk(host: Host): void {
    this.#of(host).unsaved = [];
    for (const { keepers } of this.#writes.values()) keepers.delete(host);
  }

  /** Checks that a host that is reported to have a value has stored the value. Each value is written only once. */
  confirmed(host: Host, { key, value }: SettingChange): void {
    this.watchDisks();
    if (value !== undefined && !this.#of(host).stored.has(`${key}=${value}`))
      this.#stage.fail('true count', `${host.name} was reported to have stored ${key}=${value.slice(0, 20)}`);
  }

  /** Checks the copy on which all hosts agree. Keys with the prefix `big` may have been evicted. */
  converged(copy: Copy): void {
    this.#checkWinners(copy);
    const kept = new Set([...copy.entries.values()].map(idOf));
    for (const [id, write] of this.#writes) {
      if (write.isSuperseded && kept.has(id))
        this.#stage.fail('no resurrection', `${textOf(write.entry)} has returned`);
      write.isSuperseded = !kept.has(id);
    }
    this.absent.clear();
    this.isSplit = false;
  }

  #checkWinners(copy: Copy): void {
    const writes = [...this.#writes.values()].filter(({ entry }) => !entry.key.startsWith('big'));
    const isDeleted = (write: Write): boolean =>
      writes.some(
        (other) =>
          other.entry.value === undefined &&
          other.entry.key === write.entry.key &&
          other.isInSplit &&
          other.entry.clock >= write.entry.clock,
      );
    for (const write of writes.filter(({ keepers, isSuperseded }) => keepers.size > 0 && !isSuperseded)) {
      const { key, value } = write.entry;
      const found = copy.entries.get(key);
      const candidates = writes.filter(({ entry, isSuperseded }) =>
        found?.value === undefined
          ? entry.key === key && entry.value === undefined && !isSuperseded
          : idOf(entry) === idOf(found),
      );
      if (candidates.some((winner) => mayReplace(winner, write, isDeleted))) continue;
      // After a deletion has expired, the key can be set again with any clock.
      const deletions = writes.filter((one) => one.entry.value === undefined && descendsFrom(one, write));
      if (candidates.some(({ time }) => deletions.some((one) => time > one.time + this.#retentionMs)))
        continue;
      const outcome = found?.value === undefined ? `${key} is not set` : `the result is ${textOf(found)}`;
      const check = value === undefined ? 'no resurrection' : 'no lost write';
      this.#stage.fail(check, `${outcome} after ${textOf(write.entry)}`);
    }
  }

  /** Records a write. `before` is the writer's copy before the write. */
  #wrote(before: Copy, entry: Entry): void {
    const stage = this.#stage;
    const seen = before.entries.get(entry.key);
    stage.count('write of a setting');
    stage.note?.(`write ${textOf(entry)} with clock ${entry.clock}`);
    this.#writes.set(idOf(entry), {
      entry,
      time: stage.world.now,
      previous: seen && this.#writes.get(idOf(seen)),
      keepers: new Set(),
      isInSplit: this.isSplit,
      isSuperseded: false,
    });
  }

  #stored(host: Host, copy: Copy): void {
    for (const entry of copy.entries.values()) {
      this.#of(host).stored.add(`${entry.key}=${entry.value}`);
      if (hasDisk(host) && !this.absent.has(host)) this.#writes.get(idOf(entry))?.keepers.add(host);
    }
  }

  #of(host: Host): Holdings {
    return this.#holdings.get(host) as Holdings;
  }
}

function hasDisk({ config }: Host): boolean {
  return config.state_dir !== '';
}

function digestOf(file: Uint8Array | undefined): string | undefined {
  return file === undefined
    ? Copy.EMPTY.digest
    : savedCopyOf(JSON.parse(Buffer.from(file).toString()))?.copy.digest;
}

/** True if `winner` may be the final write of a key that also had the write `loser`. */
function mayReplace(winner: Write, loser: Write, isDeleted: (write: Write) => boolean): boolean {
  if (descendsFrom(winner, loser)) return true;
  if (descendsFrom(loser, winner)) return false;
  if (winner.isInSplit && loser.isInSplit && winner.entry.value !== undefined && isDeleted(loser))
    return true;
  return winner.entry.clock >= loser.entry.clock;
}
