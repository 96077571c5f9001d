// The types and limits of the direct channel between two reeve agents (docs/protocol/direct.md).

import { CodedError } from './errors.ts';

/** The maximum payload size for `send`. A payload of this size and its headers fit in one datagram. */
export const MAX_DIRECT_MESSAGE_BYTES = 1_024;

/** The size limit that applies to each request and to each reply. */
export const MAX_DIRECT_BODY_BYTES = 2 * 1024 * 1024;

/** Whether a member supports the direct channel. The value is `unknown` until the member has answered. */
export type DirectSupport = 'yes' | 'no' | 'unknown';

/**
 * True if a request failed because the member lacks the requested feature. Such a member runs Serf,
 * or is a program that uses reeve as a library. An agent registers all its topics before it reads from the
 * network, so an unknown topic never means that the agent is still starting.
 */
export function isUnsupported(error: unknown): boolean {
  return error instanceof CodedError && ['ERR_DIRECT_UNSUPPORTED', 'ERR_DIRECT_TOPIC'].includes(error.code);
}

/**
 * Best-effort messages to one member. Members are addressed by name. A member can be addressed even while its
 * status in gossip is `failed`.
 */
export interface DirectMessages {
  /**
   * Returns whether the member supports the direct channel, as far as this node knows. If the answer is unknown or out
   * of date, the call also starts a handshake with the member.
   */
  support(member: string): DirectSupport;
  /**
   * Sends one datagram, which is delivered at most once and possibly out of order. There is no need to call `support`
   * first. The first message to a member that has restarted may be lost. A message that this node sends to itself is
   * delivered locally. Throws ERR_DIRECT_LIMIT if the payload exceeds MAX_DIRECT_MESSAGE_BYTES.
   */
  send(member: string, topic: string, payload: Uint8Array): void;
  /**
   * Sets the listener for a topic. A topic can have only one listener. The listener runs outside the state machine, so
   * the listener may call `send`.
   */
  onMessage(topic: string, listener: (from: string, payload: Uint8Array) => void): void;
}
