// Draws a host's conclusions from the answers of its balancers.

import type { ChecksReport } from '../../../api/releases.ts';
import { capital, listed } from '../../../base/format.ts';
import type { PoolAnswer } from './messages.ts';

/** One pool's answer about this host. */
export interface Usage extends PoolAnswer {
  readonly balancer: string;
  /** True if the pool could use this host before its last drain. */
  readonly wasUsable: boolean;
  /** True if the pool has failed to use this host for some seconds, or has not been seen to use it. */
  readonly isLasting: boolean;
}

export interface Answers {
  readonly usages: readonly Usage[];
  /** The balancers that should have answered. */
  readonly silent: readonly string[];
}

export const poolName = ({ label, balancer }: Usage): string => `${label} on ${balancer}`;

export const silenceText = (balancers: readonly string[]): string =>
  `no report of its servers came from ${listed(balancers)}`;

export function usageText(usage: Usage): string {
  const { state, isActive, reason } = usage;
  const verbs = {
    failing: 'cannot use this host',
    pending: 'does not use this host yet',
    starting: 'does not use this host yet',
    unknown: 'may be unable to use this host',
    standby: 'keeps this host on standby',
    serving: isActive ? 'uses this host' : 'reaches this host, but is not meant to send it requests now',
  };
  return `${poolName(usage)} ${verbs[state]}${reason === undefined ? '' : ` (${reason})`}`;
}

export function usageSentences({ usages, silent }: Answers, node: string): string[] {
  const texts = [...usages.map(usageText), ...(silent.length > 0 ? [silenceText(silent)] : [])];
  return texts.map((text) => `${capital(text).replace('this host', () => node)}.`);
}

/** Every reload of HAProxy leaves all servers `starting` for a while. */
const answers = ({ state }: Usage): boolean => state === 'serving' || state === 'starting';

/**
 * Adds the balancers' answers to the result of a host's own checks. The host fails if it has lost a pool, or if no pool can
 * use it. A host that is inactive everywhere, such as one of the idle colour, is judged as if it were active.
 */
export function withUsage(own: ChecksReport, { usages, silent }: Answers): ChecksReport {
  if (own.result === 'failing' || own.result === 'pending') return own;
  const active = usages.filter(({ isActive }) => isActive);
  const judged = active.length > 0 ? active : usages;
  const isServing = judged.some(answers);
  const decisive = judged.filter(({ wasUsable }) => wasUsable || !isServing);
  const failing = decisive.filter(({ state }) => state === 'failing');
  const fault = failing.find(({ wasUsable }) => wasUsable) ?? failing[0];
  if (fault !== undefined) {
    const report = { result: 'failing', reason: usageText(fault), isConfirmed: fault.isLasting } as const;
    return fault.wasUsable ? report : { ...report, wasUnusable: true };
  }
  if (decisive.some(({ state }) => state === 'pending')) return { result: 'pending' };
  const doubted = judged.find((usage) => !answers(usage));
  if (doubted !== undefined) return { ...own, doubt: usageText(doubted) };
  return silent.length > 0 ? { ...own, doubt: silenceText(silent) } : own;
}

/** Names the servers that share this host's pools, but do not declare the job. */
export function otherServers({ usages }: Answers, job: string): string[] {
  return usages.flatMap((usage) => {
    const names = usage.others && Object.hasOwn(usage.others, job) ? usage.others[job] : [];
    return names?.length ? `${poolName(usage)} also sends requests to ${listed(names)}` : [];
  });
}
