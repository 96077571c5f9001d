// The addresses that `reeve join` has saved lead to the cluster that a host was in. After a leave, the host may join
// another cluster, and must then not use them, or the two clusters would merge.

import * as s from '../../api/schema.ts';
import { hostPort } from '../../base/address.ts';
import type { PreviousNode } from '../../serf/config.ts';

/** A saved join address, with the peers that the host had when it left that address's cluster. */
export const FORMER_JOIN = s.object({ entry: s.text, peers: s.texts });
export type FormerJoin = s.Infer<typeof FORMER_JOIN>;

/** Adds the saved entries at a leave, and drops the entries that are no longer saved. */
export function afterLeave(
  known: readonly FormerJoin[],
  saved: readonly string[],
  peers: readonly PreviousNode[],
): readonly FormerJoin[] {
  return saved.map(
    (entry) => known.find((former) => former.entry === entry) ?? { entry, peers: peers.map(identityOf) },
  );
}

/** Drops the entries of a cluster to which the host has returned. */
export function afterMeeting(
  known: readonly FormerJoin[],
  peers: readonly PreviousNode[],
): readonly FormerJoin[] {
  return known.filter((former) => !peers.some((peer) => former.peers.includes(identityOf(peer))));
}

function identityOf({ name, address }: PreviousNode): string {
  return `${name}/${hostPort(address)}`;
}
