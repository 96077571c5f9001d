import { assert } from '../../base/assert.ts';
import type { Address, Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import { encodeDead, type Moved } from '../messages/messages.ts';
import type { Contacts } from '../probe/pings.ts';
import type { Sender } from '../sender.ts';
import { ownFacts } from './claims.ts';
import type { Membership } from './membership.ts';

export interface MoverParts {
  readonly membership: Membership;
  readonly contacts: Contacts;
  readonly sender: Sender;
}

/** Changes this node's address, and sends the new address to individual members (address-change.md). */
export class Mover {
  readonly #context: SwimContext;
  readonly #parts: MoverParts;
  /** This node's last incarnation at its former address. */
  #formerIncarnation = 0;

  constructor(context: SwimContext, parts: MoverParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** This node's address changes, or undefined if it has never moved. */
  get moved(): Moved | undefined {
    return this.#parts.membership.moves.own;
  }

  /** True if the member with this name is known to have changed its address. */
  hasMoved(name: string): boolean {
    return this.#parts.membership.moves.of(name) !== undefined;
  }

  /** Changes the address and gossips the change. `isKept` is true if the host still has the former address. */
  move(now: Millis, addr: Uint8Array, isKept: boolean): void {
    const { config } = this.#context;
    const { membership } = this.#parts;
    const { self, moves } = membership;
    assert(self !== undefined, 'a node moves only after it has started');
    this.#formerIncarnation = self.incarnation;
    config.addr = addr;
    moves.depart(now, self.facts, isKept);
    membership.announce(now, ownFacts(config, self.facts.meta));
  }

  /**
   * Sends the new address to one member. `withLeave` adds a leave from the former address, because Serf
   * agents accept a new address only after a leave. `delivered` is called at most once.
   */
  announce(
    now: Millis,
    { name, address }: { readonly name: string; readonly address: Address },
    withLeave: boolean,
    delivered: (now: Millis) => void,
  ): void {
    const { membership, contacts, sender } = this.#parts;
    // The address may belong to another cluster by now, so the member must answer to its name first.
    contacts.ping(now, address, name, (at) => {
      const { self, moves } = membership;
      if (self === undefined || membership.leaving) return;
      const node = self.facts.name;
      // A leave from a second process with the same name would take the name from the first.
      const leave =
        withLeave && moves.ownsName
          ? [encodeDead({ node, from: node, incarnation: this.#formerIncarnation, isMove: true })]
          : [];
      const acknowledged = (then: Millis): void => {
        // Agents read the alive messages of a datagram first, so the alive message must follow the leave separately.
        if (leave.length > 0 && !membership.leaving) sender.send(address, moves.encode(self));
        delivered(then);
      };
      contacts.ping(at, address, name, acknowledged, [moves.encode(self), ...leave]);
    });
  }
}
