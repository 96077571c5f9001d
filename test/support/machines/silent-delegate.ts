import type { SwimDelegate } from '../../../src/swim/delegate.ts';

/** The layer above gossip where there is none: it has nothing to say and admits everybody. */
export const SILENT_DELEGATE: SwimDelegate = {
  meta: () => new Uint8Array(0),
  receive: () => undefined,
  echoed() {},
  hasUrgentBroadcasts: () => false,
  hasBroadcasts: () => false,
  contribute() {},
  newBytes: () => 0,
  contributeEager() {},
  settleEager() {},
  localState: () => new Uint8Array(0),
  mergeRemoteState() {},
  ackPayload: () => undefined,
  admit: () => undefined,
  notice() {},
  settled() {},
};
