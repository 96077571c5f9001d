import { vi } from 'vitest';

export const MASTER_PID = 5_000_000;

/** A model of the master of HAProxy 3.2 or nginx, in virtual time, as `/proc` and systemd show it. */
export class ProgramModel {
  /** What the next load does: `loads`, `drops` or `hangs`. */
  mode = 'loads';
  /** The start time of each load. */
  readonly loads: number[] = [];
  /** The content of the files, as the last successful load read them when it began. */
  running: string;
  isLoading = false;
  #pid = MASTER_PID;
  #lastPid = MASTER_PID + 1;
  #workers = [this.#lastPid];
  #isQueued = false;
  #commands = 0;
  #timer;
  readonly name: 'haproxy' | 'nginx';
  readonly loadMs: number;
  readonly #read: () => string;

  constructor(name, loadMs, read) {
    [this.name, this.loadMs, this.#read] = [name, loadMs, read];
    this.running = read();
  }

  /** nginx queues one reload during a load, and HAProxy ignores it. */
  reload(): void {
    this.#commands += 1;
    if (this.isLoading) this.#isQueued = this.name === 'nginx';
    else this.#load();
  }

  restart(): void {
    clearTimeout(this.#timer);
    [this.#pid, this.#workers] = [++this.#lastPid, [++this.#lastPid]];
    [this.running, this.isLoading, this.#isQueued] = [this.#read(), false, false];
  }

  show(): string {
    return `MainPID=${this.#pid}\nExecReload={ pid=${this.#commands} }\n`;
  }

  proc(pid: number, file: string): string {
    if (pid !== this.#pid && !this.#workers.includes(pid)) return '';
    const [blocked, caught] = this.isLoading ? ['0001', '0000'] : ['0000', '0800'];
    return {
      status: `Name:\t${this.name}\nSigBlk:\t${blocked}\nSigCgt:\t${caught}\n`,
      stat: `${pid} (${this.name}) S${' 1'.repeat(20)}`,
      children: this.#workers.join(' '),
      comm: this.name,
      cmdline: `${this.name}: worker process`,
    }[file];
  }

  #load(): void {
    const [content, mode, old, worker] = [this.#read(), this.mode, this.#workers, ++this.#lastPid];
    this.loads.push(performance.now());
    [this.isLoading, this.#isQueued] = [true, false];
    if (this.name === 'haproxy') this.#workers = [...old, worker];
    if (mode === 'hangs') return;
    this.#timer = setTimeout(() => {
      [this.running, this.#workers] = mode === 'loads' ? [content, [worker]] : [this.running, old];
      this.isLoading = false;
      if (this.#isQueued) this.#load();
    }, this.loadMs);
  }
}

const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

/** Advances the fake timers, but never while the code under test waits for the real disk. */
export async function pass(ms: number, check = () => {}): Promise<void> {
  let isOver = false;
  setTimeout(() => {
    isOver = true;
  }, ms);
  while (!isOver) {
    for (let calm = 0; calm < 4;) {
      await new Promise(setImmediate);
      const active = process.getActiveResourcesInfo().join();
      const usesDisk = /FSReq|CloseReq/.test(active);
      // Spinning would take the CPU from the disk's threads, and the shortest real timer is far too long.
      if (usesDisk) Atomics.wait(NEVER_NOTIFIED, 0, 0, 0.02);
      calm = usesDisk || active.includes('Immediate') ? 0 : calm + 1;
    }
    check();
    vi.advanceTimersToNextTimer();
  }
}
