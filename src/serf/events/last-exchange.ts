import { hostPort } from '../../base/address.ts';
import { CodedError } from '../../base/errors.ts';
import type { Millis, OperationId } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { JoinTarget } from '../../swim/delegate.ts';
import type { SerfContext } from '../context.ts';
import type { SerfQueues } from './queues.ts';

/** An older event has spread by gossip, repair or push/pull, if it could spread at all. */
const MAX_AGE_MS: Millis = 60_000;
/** A peer may have failed without this node's knowledge, so the next one is tried after this time. */
const NEXT_PEER_MS: Millis = 200;
const MAX_PEERS = 5;
const MAX_WAIT_MS: Millis = 1_000;

const NEXT_PEER = 'last-exchange-peer';
const GIVE_UP = 'last-exchange';

/**
 * Passes this node's last user events to a peer before the node stops. The events of a burst wait for their datagram,
 * and would otherwise end with the process (docs/protocol/event-repair.md).
 */
export class LastExchange {
  readonly #context: SerfContext;
  readonly #queues: Pick<SerfQueues, 'lacksEcho'>;
  /** The message of each recent event of this node, with the time when it was sent. */
  readonly #sent = new Map<Uint8Array, Millis>();
  #hasBegun = false;
  #operation: OperationId | undefined;
  #untried: JoinTarget[] = [];
  #running = 0;

  constructor(context: SerfContext, queues: Pick<SerfQueues, 'lacksEcho'>) {
    this.#context = context;
    this.#queues = queues;
  }

  /** Throws a CodedError once the exchange has begun, because it would not include a further event. */
  refuseIfBegun(): void {
    if (this.#hasBegun) throw new CodedError('ERR_SHUTDOWN', 'the node is shutting down');
  }

  sent(now: Millis, message: Uint8Array): void {
    keepNewest(this.#sent, message, now, this.#context.config.eventBuffer);
  }

  /** Runs a push/pull if no peer has gossiped some recent event back. The operation's outcome is `done`. */
  begin(now: Millis, operation: OperationId): void {
    const { swim, self, deadlines, effects } = this.#context;
    const isNeeded = !this.#hasBegun && this.#unconfirmed(now) > 0;
    this.#hasBegun = true;
    const peers = isNeeded
      ? swim.members.pick(MAX_PEERS, ({ status, facts }) => status === 'alive' && facts.name !== self)
      : [];
    if (peers.length === 0) {
      effects.settle(operation, { type: 'done' });
      return;
    }
    this.#operation = operation;
    this.#untried = peers.map(({ facts: { name, address } }) => ({
      name,
      address,
      label: `${name}/${hostPort(address)}`,
    }));
    deadlines.set(GIVE_UP, now + MAX_WAIT_MS, (at) => this.#giveUp(at));
    this.#tryNextPeer(now);
  }

  /** Ends the exchange. The node's shutdown calls this method too. */
  end(): void {
    const { deadlines, effects } = this.#context;
    const operation = this.#operation;
    if (operation === undefined) return;
    this.#operation = undefined;
    deadlines.cancel(NEXT_PEER);
    deadlines.cancel(GIVE_UP);
    effects.settle(operation, { type: 'done' });
  }

  #unconfirmed(now: Millis): number {
    const recent = [...this.#sent].filter(([, at]) => now - at < MAX_AGE_MS);
    return recent.filter(([message]) => this.#queues.lacksEcho(message)).length;
  }

  #tryNextPeer(now: Millis): void {
    const { swim, operations, deadlines } = this.#context;
    const peer = this.#untried.pop();
    if (peer === undefined) {
      if (this.#running === 0) this.#giveUp(now);
      return;
    }
    this.#running += 1;
    deadlines.set(NEXT_PEER, now + NEXT_PEER_MS, (at) => this.#tryNextPeer(at));
    const exchange = operations.begin((at, outcome) => {
      this.#running -= 1;
      if (outcome.type === 'joined' && outcome.contacted > 0) this.end();
      else if (this.#operation !== undefined) this.#tryNextPeer(at);
    });
    swim.join(now, exchange, [peer]);
  }

  #giveUp(now: Millis): void {
    const count = this.#unconfirmed(now);
    const events = `${count} user event${count === 1 ? '' : 's'}`;
    const text = `No peer has confirmed ${events} that this node sent before it stopped. Check with 'reeve event -results NAME' on another member`;
    if (count > 0) this.#context.log('WARN', 'No peer has confirmed the last user events', text, { count });
    this.end();
  }
}
