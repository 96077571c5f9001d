import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { ServiceDefinition } from '../../../../src/api/services.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import type { FetchSettled } from '../../../../src/runtime/catalog/fetcher.ts';
import { ServiceReplica } from '../../../../src/runtime/catalog/replica.ts';
import { decodeTags, encodeTags } from '../../../../src/serf/members/tags.ts';
import { member } from '../../../support/member.ts';
import { definition, statementOf } from '../../../support/services.ts';

const SERVICES_PER_MEMBER = 20;

/** The services of one kind of member. Different kinds have the same service names, but different ports. */
function servicesOf(kind: number): ServiceDefinition[] {
  return Array.from({ length: SERVICES_PER_MEMBER }, (_, index) =>
    definition(`service-number-${index}`, {
      port: 1_024 + kind,
      tags: ['production', `version-${kind}.${index}`],
    }),
  );
}

/** Measures the memory of one full catalog, including its index and the members' tags, and the cost of an update. */
export function measureCatalog(count: number, kinds: number) {
  const statements = Array.from({ length: kinds }, (_, kind) => statementOf(servicesOf(kind)));
  const documents = new Map(statements.map(({ document }) => [document.digest, document.bytes]));
  const memberAt = (index: number, more: Record<string, string> = {}): MemberInfo => {
    const tags = new Map(Object.entries({ ...statements[index % kinds]?.tags, ...more }));
    const addr = Uint8Array.of(10, 0, index >> 8, index & 255);
    return member(`member-${index}`, { addr, tags: decodeTags(encodeTags(tags, 5)) });
  };
  const before = usedBytes();
  const members = new Map(Array.from({ length: count }, (_, index) => [`member-${index}`, memberAt(index)]));
  const requests: [string, FetchSettled][] = [];
  const replica = new ServiceReplica({
    random: seededRandom(1),
    member: (name) => members.get(name),
    members: () => [...members.values()],
    memberCount: () => members.size,
    anyPeer: () => undefined,
    request: (_member, digest, settled) => void requests.push([digest, settled]),
  });
  const { catalog } = replica;
  const readAll = (): number =>
    catalog.names().reduce((sum, name) => sum + catalog.instances(name).length, 0);
  replica.membersChanged(0, [...members.keys()]);
  readAll();
  for (let now = 0; catalog.pending().length > 0; now += 1_000) {
    replica.tick(now);
    for (const [digest, settled] of requests.splice(0)) settled(now, documents.get(digest) as Uint8Array);
  }
  readAll();
  const instances = catalog.instances().length;
  const bytes = usedBytes() - before;

  const cpu = process.cpuUsage();
  for (let index = 0; index < count; index += 1) {
    members.set(`member-${index}`, memberAt(index, { health: 'failing' }));
    replica.membersChanged(0, [`member-${index}`]);
    readAll();
  }
  const { user, system } = process.cpuUsage(cpu);
  return { instances, documents: documents.size, bytes, updateMicroseconds: (user + system) / count };
}

export function usedBytes(): number {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  // Array buffers are released one collection after they have become unreachable.
  collect();
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
