// Finds the member that a server line points to.

import { hostPort, ipBytes, ipText } from '../../base/address.ts';
import type { ServerLine } from '../../features/render/adopted/section.ts';
import { isNamed, type Server } from '../../features/render/adopted/servers.ts';

/** A selected member or service instance, whatever its health. */
export interface Candidate extends Server {
  readonly isAlive: boolean;
  /** Set only for a member that is not selected: the tag that it needs, as `key=pattern`. */
  readonly missingTag?: string;
}

export interface Match {
  readonly line: ServerLine;
  readonly addresses: readonly string[];
  readonly server: Candidate | undefined;
}

/** Returns the addresses of a host name, or none. */
export type Resolver = (host: string) => Promise<readonly string[]>;

export async function matchLine(
  line: ServerLine,
  candidates: readonly Candidate[],
  resolve: Resolver,
): Promise<Match> {
  const { host, port } = line;
  const addresses = await addressesOfHost(host, resolve);
  const found = [
    ...candidates.filter(({ node }) => isNamed(node, host, addresses)),
    ...candidates.filter(({ address }) => addresses.includes(address)),
  ].sort((a, b) => Number(b.isAlive) - Number(a.isAlive));
  const server =
    found.find((candidate) => candidate.port === port) ??
    found.find((candidate) => candidate.port === undefined) ??
    found[0];
  return { line, addresses, server };
}

async function addressesOfHost(host: string, resolve: Resolver): Promise<readonly string[]> {
  const bytes = ipBytes(host);
  if (bytes !== undefined) return [ipText(bytes) ?? host];
  const isName = /^[\w.-]+$/.test(host) && host !== 'unix';
  return isName ? resolve(host) : [];
}

/** The words by which the template recognises a member that the operator's own line already lists. */
export function identitiesOf({ line, addresses, server }: Match, defaultPort: string): readonly string[] {
  const port = Number(line.port ?? defaultPort);
  const hosts = [line.host, ...addresses, server?.address ?? ''].filter((host) => /^[\w.:-]+$/.test(host));
  return [...(line.name === undefined ? [] : [line.name]), ...hosts.map((ip) => hostPort({ ip, port }))];
}
