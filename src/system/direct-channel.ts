// The asynchronous interface through which features use the direct channel (docs/protocol/direct.md).

import type { DirectMessages } from '../base/direct.ts';

export interface DirectCallOptions {
  /** The timeout, at most 10 minutes. Time spent waiting for a connection slot counts towards the timeout. */
  readonly timeoutMs: number;
  /** Cancels the request. The promise then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The direct channel of a running agent. */
export interface DirectChannel extends DirectMessages {
  /**
   * Sends a request over TCP and resolves to the reply. The request is delivered at most once. If the error is
   * ERR_DIRECT_UNSUPPORTED, ERR_DIRECT_TOPIC, ERR_DIRECT_UNREACHABLE or ERR_DIRECT_LIMIT, the request was certainly not
   * delivered. If the error is ERR_DIRECT_TIMEOUT, ERR_DIRECT_INTERRUPTED or ERR_SHUTDOWN, the request may have been
   * handled. ERR_DIRECT_ABORTED reports that the handler failed. Do not change the payload until the promise settles.
   */
  request(
    member: string,
    topic: string,
    payload: Uint8Array,
    options: DirectCallOptions,
  ): Promise<Uint8Array>;
  /**
   * Sets the request handler for a topic. A topic can have only one request handler. If the handler throws, the
   * requester receives the error's message.
   */
  onRequest(
    topic: string,
    handler: (from: string, payload: Uint8Array) => Uint8Array | Promise<Uint8Array>,
  ): void;
}
