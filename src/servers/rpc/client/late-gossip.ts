import { messageOf } from '../../../base/errors.ts';

/** Serf's errors for a change that is in effect, but whose gossip has not ended within `broadcast_timeout`. */
const BROADCAST_TIMEOUTS = ['timeout waiting for update broadcast', 'timed out broadcasting node removal'];

/** Waits for a change of the tags or a forced leave. If only its gossip is slow, calls `onLate` instead of rejecting. */
export async function allowLateGossip(change: Promise<void>, onLate: (text: string) => void): Promise<void> {
  try {
    await change;
  } catch (error) {
    if (!BROADCAST_TIMEOUTS.includes(messageOf(error))) throw error;
    onLate('The change is in effect, but gossip is busy, so other members may receive it late.');
  }
}
