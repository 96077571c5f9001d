import { setMaxListeners } from 'node:events';
import { hostPort } from '../../base/address.ts';
import type { Address } from '../../base/machine.ts';
import { warn } from '../../base/message.ts';
import { hostAddresses } from '../../runtime/network/interfaces.ts';
import { startTimer, within } from '../../system/timers.ts';
import type { SetupContext } from '../context.ts';
import { type Credentials, ping, probe } from './probe.ts';

const MAX_MEMBERS = 64;
const MAX_LISTING_MS = 600;
/** Long enough for one lost SYN. */
const MAX_CHECK_MS = 1_300;
/** A ping with another member's name makes the contacted agent log an error, so prompt members are ruled out first. */
const HEAD_START_MS = 150;

export interface Candidate {
  readonly name: string;
  readonly address: Address;
  readonly isFailed?: boolean;
}

/**
 * Warns about a member that answers at a contacted address, but not at the address that it advertises. A join does not
 * name the member that has answered, but an agent answers only pings that carry its own name. Returns true if it has warned.
 */
export async function warnOfUnreachableMember(
  contacted: readonly Address[],
  members: readonly Candidate[],
  credentials: Credentials,
  context: SetupContext,
): Promise<boolean> {
  const candidates = await withoutDead(contacted, members, credentials);
  const done = new AbortController();
  setMaxListeners(0, done.signal);
  const timer = startTimer(() => done.abort(), MAX_CHECK_MS);
  const checks = candidates.slice(0, MAX_MEMBERS).map(async ({ name, address, isFailed }) => {
    const answersAt = (target: Address): Promise<boolean> =>
      ping(credentials, name, target, done.signal).catch(() => false);
    const isReachable = answersAt(address);
    if (!isFailed && (await within(HEAD_START_MS, isReachable))) return false;
    const answers = await Promise.all(contacted.map(answersAt));
    const found = contacted.find((_, at) => answers[at]);
    if (found === undefined || (await isReachable)) return false;
    warn(
      context,
      `${name} answers at ${hostPort(found)}, but advertises ${hostPort(address)}, which this host cannot reach. It may therefore be reported as failed again and again.`,
      `On ${name}, set "advertise" to an address that all members can reach, such as "${hostPort(found)}".`,
      "To apply that there, run 'sudo systemctl restart reeve'.",
    );
    return true;
  });
  const hasWarned = (await Promise.all(checks)).includes(true);
  clearTimeout(timer);
  done.abort();
  return hasWarned;
}

/** The contacted member may have failed here, but it lists itself as alive. That rules out the members that are down. */
async function withoutDead(
  addresses: readonly Address[],
  members: readonly Candidate[],
  credentials: Credentials,
): Promise<readonly Candidate[]> {
  if (!members.some(({ isFailed }) => isFailed)) return members;
  const answer = await probe({ ...credentials, addresses }, MAX_LISTING_MS);
  if (Array.isArray(answer)) return members;
  return members.filter(({ name, isFailed }) => !isFailed || answer.members.get(name)?.state === 'alive');
}

export const isOnThisHost = (ip: string): boolean => hostAddresses().some((address) => address.ip === ip);
