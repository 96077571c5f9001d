// Changes of routing that adoption would cause.

import { isIP } from 'node:net';
import { type Note, warning } from '../../base/notes.ts';
import { quoted, refusal } from '../../features/render/adopted/section.ts';
import type { Match } from './match.ts';

export interface RoutingChange {
  readonly problem: string;
  readonly fix: string;
  /** True if the change is uncertain or was requested, so that a warning is enough. */
  readonly isTolerated?: boolean;
}

/** Returns the warnings. @throws CodedError `ERR_RECIPE_ADOPT` */
export function refuseOrWarn(changes: readonly RoutingChange[], force: boolean): readonly Note[] {
  return changes.map(({ problem, fix, isTolerated }) => {
    if (!force && !isTolerated) throw refusal(problem, `${fix}. To accept the change, use -force`);
    return warning('routing-change', `${problem}. ${fix}.`);
  });
}

/** @param uses which addresses of a host name the program connects to */
export function addressChanges(taken: readonly Match[], uses: 'first' | 'all'): readonly RoutingChange[] {
  return taken.flatMap(({ line, addresses, server }): RoutingChange | [] => {
    if (server === undefined) return [];
    const { address, node } = server;
    const family = /\b(?:ipv|tcp)([46])@/.exec(line.words[2] ?? '')?.[1];
    const usable = addresses.filter((resolved) => family === undefined || isIP(resolved) === Number(family));
    const used = uses === 'first' ? usable.slice(0, 1) : usable;
    const service = `define a service with its own address on each host, such as {"services": {"app": {"address": "${used[0] ?? 'ADDRESS'}", "port": ${line.port}}}} on ${node}, and use -set provides=app`;
    if (used.length === 0) {
      return {
        problem: `${line.host} does not resolve here, so the address of ${quoted(line)} may change when reeve writes ${address}`,
        fix: `If that is the wrong network, ${service}`,
        isTolerated: true,
      };
    }
    const lost = used.filter((other) => other !== address);
    if (lost.length === 0) return [];
    return {
      problem: `the address of ${quoted(line)} would change from ${used.join(' and ')} to ${address}`,
      fix: usable.includes(address)
        ? 'Replace that line with one line for each IP address that should get requests'
        : `For a second network, ${service}`,
      // A host with IPv4 and IPv6 keeps an address that already gets requests.
      isTolerated: used.includes(address) && lost.every((other) => isIP(other) !== isIP(address)),
    };
  });
}
