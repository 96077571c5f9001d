import type { SwimDelegate } from '../../../src/swim/delegate.ts';

/** A delegate for SWIM without an upper layer. It broadcasts nothing, and admits every member. */
export const SILENT_DELEGATE: SwimDelegate = {
  meta: () => new Uint8Array(0),
  receive: () => undefined,
  echoed() {},
  hasUrgentBroadcasts: () => false,
  hasBroadcasts: () => false,
  contribute() {},
  newBytes: () => 0,
  hasNewQuery: () => false,
  contributeEager() {},
  settleEager() {},
  localState: () => new Uint8Array(0),
  mergeRemoteState() {},
  ackPayload: () => undefined,
  admit: () => undefined,
  notice() {},
  settled() {},
};
