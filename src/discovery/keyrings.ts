import type { MemberKeyring } from '../api/keyrings.ts';
import { membersWithAbsent } from '../events/absence.ts';
import type { Cluster } from '../runtime/cluster.ts';

/** Asks every member for its keys. The result also has the silent members, and the absent members that are expected back. */
export async function listKeyrings(
  cluster: Pick<Cluster, 'keys' | 'members' | 'expectedBack'>,
): Promise<MemberKeyring[]> {
  const { listings } = await cluster.keys({ action: 'list', detailed: true });
  return membersWithAbsent(cluster).flatMap(({ name, status, expectedBack }): MemberKeyring[] => {
    const listing = listings?.get(name);
    if (listing === undefined) return expectedBack === false ? [] : [{ name, isAbsent: status !== 'alive' }];
    const { result, message, keys, storage } = listing;
    if (!result || message !== '') return [{ name, isAbsent: false, error: message }];
    return [{ name, isAbsent: false, keys, ...(storage ? { hasFile: storage === 'file' } : {}) }];
  });
}
