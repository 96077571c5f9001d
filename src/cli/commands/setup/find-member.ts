import { DEFAULT_BIND_PORT } from '../../../agent/config/validate/address.ts';
import { hostPort } from '../../../base/address.ts';
import { formatDuration } from '../../../base/duration.ts';
import { messageOf } from '../../../base/errors.ts';
import type { Address } from '../../../base/machine.ts';
import { shuffle } from '../../../base/random.ts';
import { withoutSecrets } from '../../../features/discovery/discovery.ts';
import { expandSources } from '../../../features/discovery/sources.ts';
import { hostAddresses, routableAmong } from '../../../runtime/network/interfaces.ts';
import { resolveJoinEntries } from '../../../runtime/network/resolve.ts';
import { systemRandom } from '../../../runtime/system.ts';
import { sleep } from '../../../system/timers.ts';
import { type CommandContext, failure } from '../../command.ts';
import type { JoinToken } from '../../join-token.ts';
import { printable } from '../../style.ts';
import { addressOf, connectTo, type Host, readHost, stateOf } from './host.ts';
import { type Answer, type Miss, missTexts, probe } from './probe.ts';

/** Finds a member that accepts a token, also after the hosts in the token were replaced. */

/** Every member that is probed sends its whole state. */
const MAX_PROBED = 64;
const MAX_OWN_PEERS = 4;
const MAX_ADVERTISED = 4;
const RETRY_MS = 2_000;

export interface Search {
  readonly token: JoinToken;
  /** Further join addresses, in any form that `retry_join` takes. */
  readonly entries: readonly string[];
  readonly directory: string;
  /** With 0, there is one attempt. */
  readonly timeoutMs: number;
}

export async function findMember(search: Search, context: CommandContext): Promise<Answer> {
  const giveUpAt = performance.now() + search.timeoutMs;
  for (let isFirst = true; ; isFirst = false) {
    const result = await attempt(search, context);
    if (!Array.isArray(result)) return result;
    const leftMs = giveUpAt - performance.now();
    if (leftMs <= 0) throw failure([...result, 'Nothing was changed.'].join('\n'));
    if (isFirst)
      context.out.error([...result, `Retrying for up to ${formatDuration(search.timeoutMs)}.`].join('\n'));
    await sleep(Math.min(RETRY_MS, leftMs));
  }
}

/** Without this check, a misspelt name would go unnoticed until the hosts in the token are gone. Runs no commands. */
export async function warnOfBadEntries(all: readonly string[], context: CommandContext): Promise<void> {
  const problems: string[] = [];
  const entries = all.filter((entry) => !entry.startsWith('exec:'));
  await resolved({ entries }, undefined, problems, context);
  for (const problem of problems)
    context.out.error(
      `Warning: ${printable(problem)}. Correct this join address, or it cannot help when the hosts in the token are gone.`,
    );
}

/** Returns an answer, or the reasons why there is none. */
async function attempt(search: Search, context: CommandContext): Promise<Answer | string[]> {
  const { token, entries, directory } = search;
  // The directory may not exist yet. Other faults in it are reported before any file is written.
  const host = await readHost(directory, context).catch(() => undefined);
  const agent =
    host &&
    (await connectTo(host)
      .then(stateOf)
      .catch(() => undefined));
  const self = agent?.self && hostPort(addressOf(agent.self));
  const tried = new Set([self]);
  const misses: Miss[] = [];
  const problems: string[] = [];
  const ask = async (all: readonly Address[]): Promise<Answer | undefined> => {
    const addresses = all.filter((one) => !tried.has(hostPort(one))).slice(0, MAX_PROBED);
    for (const one of addresses) tried.add(hostPort(one));
    const result = await probe({ ...token, addresses });
    if (!Array.isArray(result)) return result;
    misses.push(...result);
    return undefined;
  };
  const peers = agent?.peers.filter(({ status }) => status === 'alive') ?? [];
  const answer =
    (await ask(token.addresses)) ??
    (await ask([
      ...peers.slice(0, MAX_OWN_PEERS).map(addressOf),
      ...(await resolved(search, host, problems, context)),
    ]));
  if (answer !== undefined) return overClusterNetwork(answer, token, self);
  const own = token.addresses.filter((one) => hostPort(one) === self);
  // The first host of a cluster may repeat the command with its own token.
  if (misses.length + entries.length + problems.length === 0) {
    const result = await probe({ ...token, addresses: own });
    if (!Array.isArray(result)) return result;
  }
  const local = new Set(routableAmong(hostAddresses()).map(({ ip }) => ip));
  const all = [
    ...own.map((address): Miss => ({ address, reason: 'own' })),
    ...misses.map(
      (miss): Miss =>
        miss.reason === 'refused' && local.has(miss.address.ip) ? { ...miss, reason: 'own' } : miss,
    ),
  ];
  return [...missTexts(all), ...problems.map(printable)];
}

/**
 * The connection that brings the answer selects this host's address. If it went to another network or address family than
 * the members advertise, this function asks again at their advertised addresses.
 */
async function overClusterNetwork(
  answer: Answer,
  token: JoinToken,
  self: string | undefined,
): Promise<Answer> {
  const advertised = [...answer.members.values()]
    .filter(({ address, state }) => state === 'alive' && hostPort(address) !== self)
    .map(({ address }) => address);
  if (advertised.some(({ ip }) => ip === answer.address.ip)) return answer;
  const result = await probe({ ...token, addresses: advertised.slice(0, MAX_ADVERTISED) });
  return Array.isArray(result) ? answer : result;
}

/** Resolves the given entries and `retry_join`, in random order. Failures are added to `problems`. */
async function resolved(
  { entries }: Pick<Search, 'entries'>,
  host: Host | undefined,
  problems: string[],
  { env }: CommandContext,
): Promise<readonly Address[]> {
  const user = host?.launch.user ?? '';
  // A service's own user may be able to edit the configuration, so its commands must not run as root.
  const configured = (host?.config.values.retry_join ?? []).filter((entry) => {
    if (['', 'root'].includes(user) || entries.includes(entry) || !entry.trim().startsWith('exec:'))
      return true;
    problems.push(
      `Skipped '${entry}', which only the service's user ${user} runs. To run it here, give it after the token.`,
    );
    return false;
  });
  const { signal } = new AbortController();
  try {
    const sources = { signal, env: withoutSecrets({ ...env, ...host?.launch.env }) };
    const expanded = await expandSources([...new Set([...entries, ...configured])], sources);
    const defaultPort = host?.config.bind.port ?? DEFAULT_BIND_PORT;
    const results = await resolveJoinEntries(expanded.addresses, { signal, defaultPort });
    problems.push(...expanded.problems, ...results.filter((one) => typeof one === 'string'));
    const addresses = results.flatMap((one) =>
      typeof one === 'string' ? [] : one.map(({ address }) => address),
    );
    shuffle(addresses, systemRandom());
    return addresses;
  } catch (error) {
    problems.push(messageOf(error));
    return [];
  }
}
