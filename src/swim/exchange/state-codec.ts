// Encodes and decodes a node's state for a push/pull (memberlist.md 2.2).

import type { SwimConfig } from '../config.ts';
import type { MemberFacts, SwimStatus } from '../delegate.ts';
import { factsOf } from '../members/claims.ts';
import type { MemberView } from '../members/table.ts';
import { decodePushPull, encodePushPull, type PushPullNode } from '../messages/messages.ts';

/** The number that represents each member state on the wire (memberlist.md 1.2). */
export const STATE_NUMBERS = { alive: 0, suspect: 1, dead: 2, left: 3 } as const satisfies Record<
  SwimStatus,
  number
>;

export interface RemoteMember {
  readonly facts: MemberFacts;
  readonly incarnation: number;
  /** One of STATE_NUMBERS, or an invalid value from a peer. */
  readonly state: number;
}

export interface RemoteState {
  readonly join: boolean;
  readonly members: readonly RemoteMember[];
  readonly userState: Uint8Array;
}

/** Encodes the whole member table as a push/pull message. */
export function encodeState(join: boolean, members: MemberView, userState: Uint8Array): Uint8Array {
  const nodes: PushPullNode[] = [];
  members.each((facts, incarnation, status) => {
    const { name, addr, port, meta, vsn } = facts;
    nodes.push({ name, addr, port, meta, incarnation, state: STATE_NUMBERS[status], vsn });
  });
  return encodePushPull({ join, nodes, userState });
}

/** Decodes a push/pull. Throws the same WireErrors as `decodePushPull`. */
export function decodeState(
  body: Uint8Array,
  config: Pick<SwimConfig, 'bindPort' | 'protocolVersion'>,
): RemoteState {
  const { join, nodes, userState } = decodePushPull(body);
  const members = nodes.map((node) => {
    return { facts: factsOf(node, node.name, config), incarnation: node.incarnation, state: node.state };
  });
  return { join, members, userState };
}

/** The error with which an agent that has left its cluster answers an empty push/pull. */
export const DETACHED_ERROR = 'this agent has left its cluster';
