// Decides whether a pool can do without a member.

import type { SpareQuestion } from '../../../api/serving.ts';
import type { Millis } from '../../../base/machine.ts';
import { plural } from '../../../base/text.ts';
import type { PoolServer } from '../../../feature-api/pools.ts';
import { type Clock, within } from '../../../system/platform/clock.ts';
import type { PoolView } from './judge.ts';
import type { Judgement } from './judgement.ts';

/** The search ends in time for the reply. A later question finds the results of the probes that it has begun. */
const MAX_SEARCH_MS: Millis = 800;
const MAX_BATCH = 32;
const MAX_REASONS = 2;

export interface SpareSearch {
  readonly clock: Clock;
  readonly view: PoolView;
  readonly node: string;
  readonly judge: (server: PoolServer) => Promise<Judgement>;
}

/**
 * Resolves to a text such as `0 usable servers (web3: it is disabled)` if the pool has too few other servers.
 * The search stops at the first servers that suffice, so that the probes of a run grow linearly with the pool.
 */
export async function shortageOf(search: SpareSearch, question: SpareQuestion): Promise<string | undefined> {
  const { clock, view, node } = search;
  const { minimum, hasStandbys } = question;
  const others = view.pool.servers.filter((server) => server.node !== node);
  const withdrawn = [...view.pool.withdrawn].filter(
    ([name, cause]) => name !== node && !(hasStandbys && cause === 'failing'),
  );
  // The only member of a pool has to be deployed too.
  const needed = Math.min(minimum, others.filter(({ isSelected }) => isSelected).length + withdrawn.length);
  const out = new Set(question.except);
  const reasons = withdrawn.map(
    ([name, cause]) => `${name}: ${cause === 'failing' ? 'its checks fail' : 'it is in maintenance'}`,
  );
  const endsAt = clock.now() + MAX_SEARCH_MS;
  let found = 0;
  const examine = async (server: PoolServer): Promise<void> => {
    const reason = out.has(server.node ?? '') ? 'the run has drained it' : await whyNoSpare(search, server);
    if (reason === undefined) found += 1;
    else reasons.push(`${server.name}: ${reason}`);
  };
  const queue = others.toSorted((a, b) => +out.has(a.node ?? '') - +out.has(b.node ?? ''));
  for (let size = needed; found < needed && queue.length > 0 && clock.now() < endsAt; size = MAX_BATCH)
    await within(clock, endsAt - clock.now(), Promise.all(queue.splice(0, size).map(examine)));
  if (found >= needed) return undefined;
  const details = reasons.length === 0 ? '' : ` (${reasons.slice(0, MAX_REASONS).join('; ')})`;
  return `${plural(found, 'usable server')}${details}`;
}

/** A backup or a standby is a spare, because it gets the requests once the other servers are gone. */
async function whyNoSpare({ view, judge }: SpareSearch, server: PoolServer): Promise<string | undefined> {
  if (view.roleOf(server) === 'inactive') return 'it is disabled, or has no weight';
  const { state, reason } = await judge(server);
  // Every reload leaves the other servers unchecked for a while, but they get requests.
  const isUnchecked = state === 'starting' && view.stateOf(server) === 'unchecked';
  return state === 'serving' || state === 'standby' || isUnchecked ? undefined : reason;
}
