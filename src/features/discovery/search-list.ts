// The resolver's search list, as in resolv.conf(5). Node.js applies the list to host names, but not to SRV queries.

import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import type { Environment } from '../../system/programs/run-program.ts';

/** Maximum number of search domains tried, the same limit as in Kubernetes. */
const MAX_SEARCH_DOMAINS = 32;
/** The maximum value of `ndots`, according to resolv.conf(5). */
const MAX_NDOTS = 15;

export interface SearchList {
  readonly domains: readonly string[];
  /** A name with at least this many dots is first looked up unchanged, and only then with the search domains appended. */
  readonly ndots: number;
}

/** Reads the system's search list. A missing or unreadable resolv.conf counts as empty, as it does for the resolver. */
export async function systemSearchList(env: Environment): Promise<SearchList> {
  const text = await readFile('/etc/resolv.conf', 'utf8').catch(() => '');
  return parseSearchList(text, env, hostname());
}

/** Parses resolv.conf. `LOCALDOMAIN` overrides the last `search` or `domain` line; the default is the host's domain. */
export function parseSearchList(resolvConf: string, env: Environment, host: string): SearchList {
  let domains = host.includes('.') ? [host.slice(host.indexOf('.') + 1)] : [];
  const options: string[] = [];
  for (const line of resolvConf.split('\n')) {
    const [keyword, ...values] = wordsOf(line.replace(/[#;].*/, ''));
    if (keyword === 'options') options.push(...values);
    else if ((keyword === 'search' || keyword === 'domain') && values.length > 0) domains = values;
  }
  const { LOCALDOMAIN: ownDomains, RES_OPTIONS: ownOptions = '' } = env;
  if (ownDomains !== undefined) domains = wordsOf(ownDomains);
  const ndots = [...options, ...wordsOf(ownOptions)].findLast((option) => /^ndots:\d+$/.test(option));
  return {
    domains: domains
      .map((domain) => domain.replace(/^\.|\.$/g, ''))
      .filter((domain) => domain !== '')
      .slice(0, MAX_SEARCH_DOMAINS),
    ndots: Math.min(MAX_NDOTS, Number(ndots?.slice('ndots:'.length) ?? 1)),
  };
}

/** The names to query, in order. A name that ends in a dot is absolute. */
export function namesToQuery(name: string, { domains, ndots }: SearchList): readonly string[] {
  if (name.endsWith('.')) return [name];
  const completed = domains.map((domain) => `${name}.${domain}`);
  return name.split('.').length > ndots ? [name, ...completed] : [...completed, name];
}

function wordsOf(text: string): string[] {
  return text.match(/\S+/g) ?? [];
}
