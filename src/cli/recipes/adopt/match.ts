import { hostPort, ipBytes, ipText } from '../../../base/address.ts';
import type { ServerLine } from '../../../features/render/adopted/section.ts';

/** Finds the member that a server line points to. */

/** A selected member or service instance, whatever its health. */
export interface Candidate {
  /** The server's name in the template's output. */
  readonly name: string;
  readonly node: string;
  readonly address: string;
  /** The port and the weight from the member's tags or the service definition, if any. */
  readonly port?: string | undefined;
  readonly weight?: string | undefined;
  readonly isAlive: boolean;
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
  const bytes = ipBytes(host);
  const isName = /^[\w.-]+$/.test(host) && host !== 'unix';
  const addresses = bytes !== undefined ? [ipText(bytes) ?? host] : isName ? await resolve(host) : [];
  const isNamed = (node: string): boolean =>
    node === host || (addresses.length === 0 && (host.startsWith(`${node}.`) || node.startsWith(`${host}.`)));
  const found = [
    ...candidates.filter(({ node }) => isNamed(node.toLowerCase())),
    ...candidates.filter(({ address }) => addresses.includes(address)),
  ].sort((a, b) => Number(b.isAlive) - Number(a.isAlive));
  const server =
    found.find((one) => one.port === port) ?? found.find((one) => one.port === undefined) ?? found[0];
  return { line, addresses, server };
}

/** The words by which the template recognises a member that the operator's own line already lists. */
export function identitiesOf({ line, addresses, server }: Match, defaultPort: string): readonly string[] {
  const port = Number(line.port ?? defaultPort);
  const hosts = [line.host, ...addresses, server?.address ?? ''].filter((host) => /^[\w.:-]+$/.test(host));
  return [...(line.name === undefined ? [] : [line.name]), ...hosts.map((ip) => hostPort({ ip, port }))];
}

/** Applies the template's test for a member that must not be listed a second time. */
export function isListedIn(identities: ReadonlySet<string>, server: Candidate, defaultPort: string): boolean {
  const port = Number(server.port ?? defaultPort);
  const hosts = [server.address, server.node.toLowerCase()];
  return identities.has(server.name) || hosts.some((ip) => identities.has(hostPort({ ip, port })));
}
