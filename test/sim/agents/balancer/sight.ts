import { MAINT_TAG, outOfService } from '../../../../src/api/service.ts';
import { ipText } from '../../../../src/base/address.ts';
import type { MemberInfo } from '../../../../src/events/event.ts';
import { steadyFacts } from '../../../../src/feature-api/cluster-facts.ts';
import type { Agent } from '../agent.ts';
import { SERVICE } from './policy.ts';

/** What the balancer's agent knows about the servers, apart from any guard. The sets contain lines of the list. */
export interface Sight {
  readonly healthy: ReadonlySet<string>;
  readonly suspected: ReadonlySet<string>;
  readonly isIsolated: boolean;
  /**
   * True if the server is in maintenance, has left permanently, or has lost its address to another member.
   */
  isWithdrawn(line: string): boolean;
}

const lineOf = ({ name, addr }: MemberInfo): string => `${name} ${ipText(addr)}`;

export function sightOf({ features: { host } }: Agent, hasInstances: boolean): Sight {
  const { members, suspects, silent } = steadyFacts(host);
  const alive = members.filter(({ status }) => status === 'alive');
  const suspected = alive.filter(({ name }) => suspects.has(name));
  const serves = (member: MemberInfo): boolean =>
    member.tags.get('role') === 'web' &&
    outOfService(member) === undefined &&
    (!hasInstances ||
      host.services.instancesOf(member).some(({ name, healthy }) => name === SERVICE && healthy));
  return {
    healthy: new Set(alive.filter(serves).map(lineOf)),
    suspected: new Set(suspected.map(lineOf)),
    isIsolated: silent || alive.length - suspected.length <= 1,
    isWithdrawn(line) {
      const [name = '', ip] = line.split(' ');
      return (
        host.cluster.departureOf(name) === 'gone' ||
        members.some((member) => member.name === name && member.tags.has(MAINT_TAG)) ||
        alive.some((member) => member.name !== name && ipText(member.addr) === ip)
      );
    },
  };
}
