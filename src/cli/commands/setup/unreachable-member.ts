import { hostPort } from '../../../base/address.ts';
import type { Address } from '../../../base/machine.ts';
import type { CommandContext } from '../../command.ts';
import { printable } from '../../style.ts';
import { type Credentials, ping } from './probe.ts';

const MAX_MEMBERS = 64;
/** Long enough for one lost SYN. Both waits together stay below two seconds. */
const MAX_ADVERTISED_MS = 1_300;
const MAX_CONTACTED_MS = 600;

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
  { out }: CommandContext,
): Promise<boolean> {
  const checks = members.slice(0, MAX_MEMBERS).map(async ({ name, address, isFailed }) => {
    const isReachable = (): Promise<boolean> => ping(credentials, name, address, MAX_ADVERTISED_MS);
    // A ping with another name makes an agent log an error, but a ping to a failed member would delay the command.
    if (!isFailed && (await isReachable())) return false;
    const answers = await Promise.all(contacted.map((one) => ping(credentials, name, one, MAX_CONTACTED_MS)));
    const found = contacted.find((_, at) => answers[at]);
    if (found === undefined || (isFailed && (await isReachable()))) return false;
    out.error(
      printable(
        `Warning: ${name} answers at ${hostPort(found)}, but advertises ${hostPort(address)}, which this host cannot reach. It may therefore be reported as failed again and again. On ${name}, set "advertise" to an address that all members can reach, such as "${hostPort(found)}", and run 'sudo systemctl restart reeve'.`,
      ),
    );
    return true;
  });
  return (await Promise.all(checks)).includes(true);
}
