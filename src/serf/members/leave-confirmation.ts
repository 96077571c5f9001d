import { hostPort, ipText } from '../../base/address.ts';
import type { Millis, OperationId } from '../../base/machine.ts';
import { shuffle } from '../../base/random.ts';
import type { PreviousNode } from '../config.ts';
import type { SerfContext } from '../context.ts';
import type { Roster } from './roster/roster.ts';
import type { SerfMemberView } from './table.ts';

/** Several peers are tried at once, because some may have failed without this node's knowledge. */
const MAX_PINGED = 3;
const MAX_DIALED = 8;

const DEADLINE = 'leave-confirmation';

/** Makes sure that a peer has this node's leave intent, because gossip alone confirms nothing (serf.md 8.2). */
export class LeaveConfirmation {
  readonly #context: SerfContext;
  readonly #members: SerfMemberView;
  readonly #roster: Pick<Roster, 'expected'>;
  #intent: Uint8Array | undefined;
  #isConfirmed = false;
  /** The peers that have taken the intent over TCP. The first one is in an exchange, and the others replace it if that fails. */
  readonly #reached: PreviousNode[] = [];
  #givesUpAt: Millis = 0;
  #waiting: OperationId | undefined;

  constructor(context: SerfContext, members: SerfMemberView, roster: Pick<Roster, 'expected'>) {
    this.#context = context;
    this.#members = members;
    this.#roster = roster;
  }

  /**
   * Sends the intent to a few live peers together with a ping. Call this method when the leave begins. A failed member
   * gets no datagram, because its address may belong to another cluster, which would then list this node.
   */
  ping(now: Millis, intent: Uint8Array): void {
    this.#intent = intent;
    for (const { name, address } of this.#livePeers().slice(0, MAX_PINGED))
      this.#context.swim.contact(now, address, name, () => this.#confirm(), intent);
  }

  /** Uses TCP unless a ping has been answered. Call this method after the leave in SWIM, which the exchange then includes. */
  exchange(now: Millis): void {
    const { swim, config } = this.#context;
    if (this.#isConfirmed || this.#intent === undefined) return;
    this.#givesUpAt = now + config.broadcastTimeoutMs;
    // A peer does not pass on an intent that it has only from a push/pull, so the intent is sent first.
    for (const peer of this.#peers().slice(0, MAX_DIALED))
      swim.sendReliably(now, peer.address, peer.name, this.#intent, (at) => {
        if (this.#reached.push(peer) === 1) this.#pushPull(at);
      });
  }

  /** Settles the operation with `done` if a peer has the intent or none needs it, and otherwise with `timeout`. */
  wait(now: Millis, operation: OperationId): void {
    this.abort();
    this.#waiting = operation;
    if (!this.#isMissing) this.#settle('done');
    else
      this.#context.deadlines.set(DEADLINE, Math.max(now, this.#givesUpAt), () =>
        this.#settle(this.#isMissing ? 'timeout' : 'done'),
      );
  }

  abort(): void {
    this.#settle('aborted');
  }

  get #isMissing(): boolean {
    return !this.#isConfirmed && this.#peers().length > 0;
  }

  /** The live members in random order. */
  #livePeers(): PreviousNode[] {
    const { self, random } = this.#context;
    const live = [...this.#members.values()]
      .filter(({ name, status }) => status === 'alive' && name !== self)
      .map(({ name, facts }) => ({ name, address: facts.address }));
    shuffle(live, random);
    return live;
  }

  /** The live members, followed by the failed members, which may only be unreachable over UDP. */
  #peers(): PreviousNode[] {
    const failed = this.#roster
      .expected()
      .filter(({ status }) => status === 'failed')
      .map(({ name, addr, port }) => ({ name, address: { ip: ipText(addr) ?? '', port } }));
    shuffle(failed, this.#context.random);
    return [...this.#livePeers(), ...failed];
  }

  /** The push/pull proves that the member has handled the intent, and ends its wait for the leave in SWIM. */
  #pushPull(now: Millis): void {
    const { swim, operations } = this.#context;
    const [peer] = this.#reached;
    if (peer === undefined || this.#isConfirmed) return;
    const operation = operations.begin((at, outcome) => {
      this.#reached.shift();
      if (outcome.type === 'joined' && outcome.contacted > 0) this.#confirm();
      else if (this.#context.state !== 'shutdown') this.#pushPull(at);
    });
    swim.join(now, operation, [{ ...peer, label: `${peer.name}/${hostPort(peer.address)}` }]);
  }

  #confirm(): void {
    this.#isConfirmed = true;
    this.#settle('done');
  }

  #settle(type: 'done' | 'timeout' | 'aborted'): void {
    const operation = this.#waiting;
    if (operation === undefined) return;
    this.#waiting = undefined;
    this.#context.deadlines.cancel(DEADLINE);
    this.#context.effects.settle(operation, { type });
  }
}
