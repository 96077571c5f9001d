import type { ClusterEvent, MemberInfo } from './event.ts';
import type { EventJson } from './json.ts';

/** The `context` argument of a module handler's `handle(event, context)` function. */
export interface ModuleContext {
  readonly self: Pick<MemberInfo, 'name' | 'tags'>;
  /** The event as plain data: addresses and payloads are strings, and tags are objects. */
  readonly json: EventJson;
  /** This signal aborts when the handler times out, when an uncaught error fails the run, or when the agent stops. */
  readonly signal: AbortSignal;
  /**
   * Answers the query being handled; text is sent as UTF-8. A late or repeated response is only logged. Throws
   * ERR_RESPONSE_SIZE if the response is too large, and ERR_NOT_A_QUERY for other events.
   */
  respond(payload: Uint8Array | string): void;
  log(text: string): void;
}

/** The `handle` function that a module exports. */
export type ModuleHandler = (event: ClusterEvent, context: ModuleContext) => unknown;
