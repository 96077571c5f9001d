import { CodedError, messageOf } from '../base/errors.ts';
import type { Millis } from '../base/machine.ts';
import { type DirectHost, directMessages } from '../swim/direct/direct.ts';
import type { DirectCallOptions, DirectChannel } from '../system/direct-channel.ts';

export interface NodeDirectHost extends DirectHost {
  /** True once the node has begun to stop. */
  isClosing(): boolean;
  /** Reports an error that a listener or a handler threw. */
  handlerFailed(error: unknown): void;
}

/**
 * The direct channel of a running node. This class wraps the state machine's callback API in promises
 * and supports abort signals.
 */
export class NodeDirect implements DirectChannel {
  readonly support: DirectChannel['support'];
  readonly send: DirectChannel['send'];
  readonly onMessage: DirectChannel['onMessage'];
  readonly #host: NodeDirectHost;
  /** One function for each pending request. Calling the function fails that request. */
  readonly #pending = new Set<(error: Error) => void>();

  constructor(host: NodeDirectHost) {
    this.#host = host;
    const messages = directMessages({
      run: (command) => host.run(command),
      defer: (listener) => this.#runHandler(listener),
    });
    this.support = (member) => (host.isClosing() ? 'unknown' : messages.support(member));
    this.send = (...message) => (host.isClosing() ? undefined : messages.send(...message));
    this.onMessage = messages.onMessage;
  }

  request(
    member: string,
    topic: string,
    payload: Uint8Array,
    { timeoutMs, signal }: DirectCallOptions,
  ): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      if (this.#host.isClosing()) throw shutdownError();
      const settle = (result: Uint8Array | Error): void => {
        this.#pending.delete(settle);
        signal?.removeEventListener('abort', abort);
        if (result instanceof Error) reject(result);
        else resolve(result);
      };
      let cancel: ((now: Millis) => void) | undefined;
      const abort = (): void => {
        this.#pending.delete(settle);
        reject(signal?.reason);
        if (!this.#host.isClosing()) this.#host.run((now) => cancel?.(now));
      };
      this.#pending.add(settle);
      signal?.addEventListener('abort', abort, { once: true });
      try {
        this.#host.run((now, { requests }) => {
          cancel = requests.send(now, { member, topic, payload, timeoutMs }, (_at, reply) => settle(reply));
        });
      } catch (error) {
        settle(error as Error);
      }
    });
  }

  onRequest(topic: string, handler: Parameters<DirectChannel['onRequest']>[1]): void {
    const host = this.#host;
    const answer = async (from: string, payload: Uint8Array): Promise<Uint8Array | Error> => {
      try {
        return await handler(from, payload);
      } catch (error) {
        return new Error(messageOf(error));
      }
    };
    host.run((_now, { requests }) =>
      requests.serve(topic, (_at, from, payload, respond) =>
        this.#runHandler(async () => {
          const reply = await answer(from, payload);
          if (!host.isClosing()) host.run((now) => respond(now, reply));
        }),
      ),
    );
  }

  /** Fails the pending requests. The node calls this method during shutdown. */
  stop(): void {
    for (const fail of this.#pending) fail(shutdownError());
    this.#pending.clear();
  }

  /**
   * Runs a handler after the code that is running now has returned, because that code may be sending the message to this
   * node. Errors are caught, so that a peer's payload cannot crash the agent.
   */
  #runHandler(handler: () => unknown): void {
    const run = (): Promise<unknown> => Promise.resolve().then(handler);
    this.#host.defer(() => void run().catch((error: unknown) => this.#host.handlerFailed(error)));
  }
}

function shutdownError(): CodedError {
  return new CodedError('ERR_SHUTDOWN', 'the node was shut down');
}
