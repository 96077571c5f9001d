import type { Millis } from '../../../src/base/machine.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Disk } from '../../../src/system/platform/disk.ts';

/** Runs `action` in the process that uses the disk, after `ms` of virtual time. A process that has died never runs it. */
export type Later = (ms: Millis, action: () => void) => void;

export type Files = ReadonlyMap<string, Uint8Array>;

/** The state directory of a simulated host. It outlives the host's processes. */
export class SimDisk {
  /** How long each `fsync` takes. Replacing a file needs one before the rename and one after it. */
  syncMs: Millis = 1;
  /** A full disk can still remove and rename files, and overwrite a reserved file. */
  isFull = false;
  isReadOnly = false;
  /** If true, each `fsync` stalls the whole process, as a synchronous call does. */
  isBlocking = false;
  /** Called when a change becomes visible. `bytes` is undefined if the file was removed. */
  onChange: ((name: string, bytes: Uint8Array | undefined) => void) | undefined;
  /** Each function is called when the disk may have lost its unsynced changes, or any of its files. */
  readonly onLoss: ((what: 'unsynced' | 'any') => void)[] = [];
  /** What processes see. */
  #visible = new Map<string, Uint8Array>();
  /** What survives a power failure for certain. */
  #durable = new Map<string, Uint8Array>();

  get files(): Files {
    return this.#visible;
  }

  get durableFiles(): Files {
    return this.#durable;
  }

  /** Returns the content of a JSON file as a power failure might leave it, or undefined if there is no such file. */
  durableJson(name: string): unknown {
    const bytes = this.#durable.get(name);
    return bytes && JSON.parse(Buffer.from(bytes).toString());
  }

  /** Replaces all files, as the loss of the directory or the restoration of a backup does. */
  replace(files: Files): void {
    this.#visible = new Map(files);
    this.#durable = new Map(files);
    for (const notify of this.onLoss) notify('any');
  }

  writeUnsynced(name: string, bytes: Uint8Array): void {
    this.#requireWritable(true);
    this.#visible.set(name, bytes);
  }

  syncFile(name: string): void {
    put(this.#durable, name, this.#visible.get(name));
  }

  #requireWritable(needsSpace: boolean): void {
    if (this.isReadOnly) throw new Error('read-only file system');
    if (needsSpace && this.isFull) throw new Error('no space left on device');
  }

  /** Each change that was not synced yet is either kept or undone. */
  losePower(random: Random): void {
    for (const name of new Set([...this.#visible.keys(), ...this.#durable.keys()])) {
      const [visible, durable] = [this.#visible.get(name), this.#durable.get(name)];
      if (visible !== durable && random.below(2) === 0) put(this.#durable, name, visible);
    }
    this.#visible = new Map(this.#durable);
    for (const notify of this.onLoss) notify('unsynced');
  }

  /** Returns the disk as one process sees it. */
  open(path: string, later: Later): Disk {
    const sync = (): Promise<void> => new Promise((resolve) => later(this.syncMs, resolve));
    const begin = async (needsSpace: boolean): Promise<void> => {
      await new Promise<void>((resolve) => later(0, resolve));
      this.#requireWritable(needsSpace);
    };
    const commit = async (changes: readonly (readonly [string, Uint8Array | undefined])[]): Promise<void> => {
      for (const [name, bytes] of changes) {
        put(this.#visible, name, bytes);
        this.onChange?.(name, bytes);
      }
      await sync();
      for (const [name] of changes) put(this.#durable, name, this.#visible.get(name));
    };
    const below = (directory: string) =>
      [...this.#visible].filter(([name]) => directory === '.' || name.startsWith(`${directory}/`));
    return {
      path,
      read: (name) => this.#visible.get(name),
      list: (directory) => {
        const from = directory === '.' ? 0 : directory.length + 1;
        return [...new Set(below(directory).map(([name]) => name.slice(from).split('/')[0] as string))];
      },
      obstacle: () => (this.isReadOnly ? 'read-only' : this.isFull ? 'full' : undefined),
      write: async (name, bytes, signal, isReserved) => {
        await begin(!(isReserved && this.#visible.has(name)));
        await sync();
        signal.throwIfAborted();
        await commit([[name, bytes]]);
      },
      remove: async (name) => {
        await begin(false);
        await commit([[name, undefined]]);
      },
      sync: async () => {
        await sync();
        this.#durable = new Map(this.#visible);
      },
      move: async (from, to) => {
        await begin(false);
        const moved = [...this.#visible].filter(([name]) => name === from).concat(below(from));
        if (moved.length === 0) throw new Error('no such file or directory');
        await commit(
          moved.flatMap(([name, bytes]) => [
            [name, undefined] as const,
            [to + name.slice(from.length), bytes] as const,
          ]),
        );
      },
    };
  }
}

function put(files: Map<string, Uint8Array>, name: string, bytes: Uint8Array | undefined): void {
  if (bytes === undefined) files.delete(name);
  else files.set(name, bytes);
}
