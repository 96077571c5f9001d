import { byName } from '../../base/text.ts';
import { hostOf, type KnownMember, timeOf, type WhyContext } from './facts.ts';

/** Several members that fail at once have something in common. This finds out what. */

/** Failures so close to each other have one cause. */
const TOGETHER_MS = 30_000;
/** Tags that say where a member is count before those that say what it does. */
const LOCATION_TAGS = [
  'dc',
  'datacenter',
  'region',
  'site',
  'zone',
  'az',
  'room',
  'rack',
  'row',
  'hypervisor',
];
/** Another site is so many times as far away as everybody who is left. */
const DISTANT_SITE_FACTOR = 3;

/** Members that failed about when this one did and are still failed, itself excluded. */
export function failedWith({ node, members, history }: WhyContext): readonly KnownMember[] {
  const own = history.statusOf(node);
  if (own === undefined) return [];
  return members
    .filter(({ name, status }) => {
      const entry = status === 'failed' && name !== node ? history.statusOf(name) : undefined;
      return entry !== undefined && Math.abs(timeOf(entry) - timeOf(own)) <= TOGETHER_MS;
    })
    .sort(byName);
}

/** What all of `group` have and nobody alive has, as a sentence about "them"; undefined for nothing. */
export function sharedTrait(
  group: readonly KnownMember[],
  members: readonly KnownMember[],
): string | undefined {
  const living = members.filter(({ status }) => status === 'alive');
  const [first] = group;
  if (first === undefined || group.length < 2 || living.length < 2) return undefined;
  const isOwn = (has: (member: KnownMember) => boolean): boolean => group.every(has) && !living.some(has);
  const rank = (tag: string): number =>
    LOCATION_TAGS.includes(tag) ? LOCATION_TAGS.indexOf(tag) : LOCATION_TAGS.length;
  const tags = [...first.tags].sort(([a], [b]) => rank(a) - rank(b));
  const tag = tags.find(([key, value]) => isOwn((member) => member.tags.get(key) === value));
  if (tag !== undefined) return `Only these members have the tag ${tag[0]}=${tag[1]}.`;
  const network = networkOf(first);
  if (network !== undefined && isOwn((member) => networkOf(member) === network)) {
    return `Only these members are in the network ${network}.0/24.`;
  }
  const [far, near] = [distances(group), distances(living)];
  if (far.length < group.length || near.length < 2) return undefined;
  if (Math.min(...far) < DISTANT_SITE_FACTOR * Math.max(1, ...near)) return undefined;
  return `Only these members are far away, at a round-trip time of ${Math.round(Math.min(...far))} ms or more: they are at another site.`;
}

function networkOf({ address }: KnownMember): string | undefined {
  return /^(\d+\.\d+\.\d+)\.\d+$/.exec(hostOf(address))?.[1];
}

function distances(group: readonly KnownMember[]): number[] {
  return group.flatMap(({ rttMs }) => rttMs ?? []);
}
