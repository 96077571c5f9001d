import type { PeerState } from '../../swim/delegate.ts';
import { decodePushPull } from '../members/push-pull.ts';
import { decodedOutline, type PeerOutline } from './cluster-outline.ts';

/** Returns the outline of a state that has not been merged. */
export function outlineOf({ members, userState }: PeerState): PeerOutline {
  const serf = decodePushPull(userState, () => undefined);
  return decodedOutline(members, serf);
}
