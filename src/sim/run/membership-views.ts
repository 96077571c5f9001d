/** Notified when all nodes agree, and when none or all of them consider a member alive. */
export interface ViewWatcher {
  /** Every running node believes exactly the running nodes alive, after that was not so. */
  agreed(): void;
  /** The number of running nodes that believe in this member has changed. */
  spread(member: number): void;
}

/**
 * Which node considers which member alive: one bit per pair, plus running totals that make reports cheap. A node's view
 * of itself counts like any other.
 */
export class MembershipViews {
  readonly #capacity: number;
  readonly #bits: Uint8Array;
  readonly #running: Uint8Array;
  /** Members a node believes alive. */
  readonly #known: Int32Array;
  /** Running nodes that believe a member alive. */
  readonly #aliveCounts: Int32Array;
  readonly #watcher: ViewWatcher;
  #runningCount = 0;
  /** Pairs of a running node and a member about which it is wrong. */
  #mismatches = 0;

  constructor(capacity: number, watcher: ViewWatcher) {
    this.#capacity = capacity;
    this.#bits = new Uint8Array(Math.ceil((capacity * capacity) / 8));
    this.#running = new Uint8Array(capacity);
    this.#known = new Int32Array(capacity);
    this.#aliveCounts = new Int32Array(capacity);
    this.#watcher = watcher;
  }

  /** Nodes that run, paused ones included. */
  get runningCount(): number {
    return this.#runningCount;
  }

  get isAgreed(): boolean {
    return this.#mismatches === 0;
  }

  isRunning(node: number): boolean {
    return this.#running[node] === 1;
  }

  /** Members this node believes alive. */
  known(node: number): number {
    return this.#known[node] ?? 0;
  }

  aliveCount(member: number): number {
    return this.#aliveCounts[member] ?? 0;
  }

  seesAlive(node: number, member: number): boolean {
    const place = node * this.#capacity + member;
    return (((this.#bits[place >>> 3] as number) >>> (place & 7)) & 1) === 1;
  }

  /** Updates a running node's view of a member. Returns true if it changed. */
  set(node: number, member: number, alive: boolean): boolean {
    if (this.seesAlive(node, member) === alive || !this.isRunning(node)) return false;
    this.#put(node, member, alive);
    this.#aliveCounts[member] = this.aliveCount(member) + (alive ? 1 : -1);
    this.#count(alive === this.isRunning(member) ? -1 : 1);
    this.#watcher.spread(member);
    return true;
  }

  /** A node starts with an empty view. */
  start(node: number): void {
    if (this.isRunning(node)) return;
    const aliveCount = this.aliveCount(node);
    this.#running[node] = 1;
    this.#runningCount += 1;
    // The other nodes were right to consider it absent, while its own view lacks every member, including itself.
    this.#count(this.#runningCount - 1 - aliveCount - aliveCount + this.#runningCount);
  }

  /** A node's process is gone, and its beliefs with it. */
  stop(node: number): void {
    if (!this.isRunning(node)) return;
    let own = 0;
    const gone: number[] = [];
    for (let member = 0; member < this.#capacity; member += 1) {
      const wasAlive = this.seesAlive(node, member);
      if (wasAlive !== this.isRunning(member)) own += 1;
      if (!wasAlive) continue;
      this.#put(node, member, false);
      this.#aliveCounts[member] = this.aliveCount(member) - 1;
      gone.push(member);
    }
    this.#running[node] = 0;
    this.#runningCount -= 1;
    const aliveCount = this.aliveCount(node);
    // The others were wrong not to believe in it; from now on those who do are.
    this.#count(aliveCount - (this.#runningCount - aliveCount) - own);
    for (const member of gone) this.#watcher.spread(member);
  }

  #put(node: number, member: number, alive: boolean): void {
    const place = node * this.#capacity + member;
    const mask = 1 << (place & 7);
    const byte = this.#bits[place >>> 3] as number;
    this.#bits[place >>> 3] = alive ? byte | mask : byte & ~mask;
    this.#known[node] = this.known(node) + (alive ? 1 : -1);
  }

  #count(change: number): void {
    const before = this.#mismatches;
    this.#mismatches += change;
    if (before > 0 && this.#mismatches === 0) this.#watcher.agreed();
  }
}
