import type { Explanation, HistoryEntry } from '../../api/history.ts';
import { HEALTH_TAG, MAINT_TAG, outOfService } from '../../api/service.ts';
import { capital, listed, span } from '../../base/format.ts';
import { plural, shellWord } from '../../base/text.ts';
import { recent } from '../../runtime/history/reader.ts';
import { clock } from '../../system/local-time.ts';
import {
  departedAt,
  hostOf,
  type KnownMember,
  type PartialExplanation,
  timeOf,
  WHY_ENDED,
  type WhyContext,
} from './facts.ts';

/** History entries older than this are ignored when explaining a member's current state. */
const RECENT_MS = 60 * 60_000;
const DAY_MS = 24 * RECENT_MS;
/** A member that fails this many times within a day is reported as flapping. */
const FLAPPING_FAILURES = 3;
/** A member that wrongly suspects this many other members is probably faulty itself. */
const MIN_SUSPECTED_MEMBERS = 2;
/**
 * This node is probably isolated if at least this many members have failed, and the failed members outnumber the alive
 * members.
 */
const MANY_FAILED = 2;
/**
 * Suspicions raised within this time after a member rejoins are ignored. A member that returns from a partition still
 * has stale suspicions. The first node to receive those suspicions gossips them with itself as the suspecting node.
 */
const REJOIN_WINDOW_MS = 3_000;

const NOTHING: PartialExplanation = { sentences: [], next: [] };

export function explainLiving(facts: WhyContext, member: KnownMember): Explanation {
  const { node, self, now, history } = facts;
  const joined = history.statusOf(node);
  const since =
    joined?.type === 'join' && joined.unobserved !== true ? ` since ${clock(joined.at, now)}` : '';
  const plain =
    node === self
      ? `${node} is this node and is alive.`
      : `${node} ${since === '' ? 'is' : 'has been'} alive${since}.`;
  const stalled = stalls(facts);
  const found = [
    suspectedNow(facts, member),
    explainIsolation(facts),
    stalled,
    restarts(facts),
    explainService(facts, member) ?? NOTHING,
    explainOwnSuspicions(facts, member),
    returns(facts, member),
    // If this agent stalled, omit the refuted suspicions. The stall already explains why the agent was suspected.
    stalled === NOTHING ? explainRefutations(facts) : NOTHING,
  ];
  const sentences = found.flatMap((part) => part.sentences);
  const next = found.flatMap((part) => part.next);
  // Other members do not notice a restart that takes less than a second. Suggest that the user ask the agent on the
  // member's own host.
  const ask = `To see what ${node} itself has recorded: on ${hostOf(member.address)}, reeve why ${shellWord(node)}`;
  const isWell = sentences.length === 0 && facts.hasProblems !== true;
  return {
    verdict: found.find(({ verdict }) => verdict !== undefined)?.verdict ?? plain,
    sentences: isWell ? [`The history shows no problems with ${node}.`] : sentences,
    next: isWell && node !== self ? [ask] : next,
  };
}

function suspectedNow(
  { node, self, history, memberHistory, now }: WhyContext,
  { address }: KnownMember,
): PartialExplanation {
  const last = memberHistory.findLast(({ type }) => ['suspect', 'refute', 'join', 'failed'].includes(type));
  // A suspicion does not outlast the agent's process.
  if (last?.type !== 'suspect' || history.entries({ types: ['start'], after: last.id }).length > 0)
    return NOTHING;
  const since = span(now.getTime() - timeOf(last));
  return {
    verdict: `${node} is alive, but has been suspected since ${clock(last.at, now)} (${since} ago).`,
    sentences: [
      `${last.by === self ? 'This node' : last.by} got no answer from ${node}. ${node} will be declared failed unless it reports soon that it is alive.`,
    ],
    next: [`Try again in a few seconds, or check the host now: ping ${hostOf(address)}`],
  };
}

/** Reports that this node sees most other members as failed. Those members may in turn see this node as failed. */
function explainIsolation({ node, self, members }: WhyContext): PartialExplanation {
  const others = members.filter(({ name }) => name !== self);
  const failed = others.filter(({ status }) => status === 'failed');
  const alive = others.filter(({ status }) => status === 'alive');
  if (node !== self || failed.length < MANY_FAILED || failed.length <= alive.length) return NOTHING;
  return {
    verdict: `${node} is this node and is alive, but it reaches only ${alive.length} of ${plural(others.length, 'other member')}.`,
    sentences: [
      'It is unlikely that this many members failed at once. This node or its site is probably partitioned from the rest.',
    ],
    next: [
      'Compare with the other side of the partition: run reeve members on a host that is listed as failed here',
      "Check that this host's network allows UDP and TCP on the gossip port in both directions",
    ],
  };
}

/** Reports recent stalls of this agent's process. */
function stalls({ node, self, history, now }: WhyContext): PartialExplanation {
  const found = node === self ? history.entries({ types: ['stalled'], ...recent(now, RECENT_MS) }) : [];
  const last = found.at(-1);
  if (last === undefined) return NOTHING;
  const longest = Math.max(...found.map(({ tookMs = 0 }) => tookMs));
  const often =
    found.length === 1
      ? `This agent stalled for ${span(longest)} and resumed at ${clock(last.at, now)}.`
      : `This agent stalled ${found.length} times in the last hour. The longest stall lasted ${span(longest)}, and the most recent stall ended at ${clock(last.at, now)}.`;
  return {
    verdict: `${node} is this node and is alive, but its process stalled.`,
    sentences: [often, 'Other members cannot distinguish a stall from a failure.'],
    next: [
      'Check this host for a paused or migrated virtual machine, a stopped process, CPU saturation or swapping',
    ],
  };
}

function restarts({ node, self, history, now }: WhyContext): PartialExplanation {
  const runs = node === self ? history.entries({ types: ['start', 'stop'] }) : [];
  const last = runs.findLast(({ type }) => type === 'start');
  if (last?.text === undefined || now.getTime() - timeOf(last) > RECENT_MS) return NOTHING;
  const starts = runs.filter((run) => run.type === 'start' && now.getTime() - timeOf(run) <= RECENT_MS);
  const often = starts.length === 1 ? '' : ` (${plural(starts.length, 'start')} within the last hour)`;
  const hasStopped = runs[runs.indexOf(last) - 1]?.type === 'stop';
  return {
    sentences: [`This agent was started at ${clock(last.at, now)}${often}. ${capital(last.text)}.`],
    next: hasStopped ? [] : [WHY_ENDED],
  };
}

/** Reports a member that suspected several healthy members. The problem is then probably on the suspecting member. */
function explainOwnSuspicions(facts: WhyContext, { address }: KnownMember): PartialExplanation {
  const { node, self, now } = facts;
  const suspicions = refutedSuspicions(facts).filter(({ by }) => by === node);
  const suspected = [...new Set(suspicions.flatMap((entry) => entry.node ?? []))];
  const [first] = suspicions;
  if (suspected.length < MIN_SUSPECTED_MEMBERS || first === undefined) return NOTHING;
  const names = suspected.map((name) => (name === self ? 'this node' : name));
  return {
    verdict: `${node} is alive, but it had trouble reaching healthy members.`,
    sentences: [
      `Starting at ${clock(first.at, now)}, ${node} got no answer from ${listed(names)}, which ${names.length === 2 ? 'both' : 'all'} proved to be alive.`,
    ],
    next: [
      `Check ${node} itself (${hostOf(address)}) for pauses, CPU saturation, swapping or network problems. The members that it suspected are not the cause. For details, run on that host: reeve why ${shellWord(node)}`,
    ],
  };
}

function returns(
  { node, self, memberHistory, now }: WhyContext,
  { address }: KnownMember,
): PartialExplanation {
  const from = now.getTime() - DAY_MS;
  const about = memberHistory.filter((entry) => timeOf(entry) >= from);
  const failures = about.filter(({ type }) => type === 'failed');
  const last = failures.at(-1);
  const back = about.find(({ type, id }) => type === 'join' && id > (last?.id ?? Number.POSITIVE_INFINITY));
  if (last === undefined || back === undefined || node === self) return NOTHING;
  const failedAt = last.since ?? last.at;
  const gone = span(timeOf(back) - Date.parse(failedAt));
  const period =
    back.unobserved === true
      ? `at ${clock(failedAt, now)}, and was alive again when this agent started`
      : `from ${clock(failedAt, now)} to ${clock(back.at, now)}, for ${gone}`;
  const sentence = `${node} was marked failed ${period}: ${last.text ?? ''}.`;
  const ask = `To see whether ${node} was restarted, paused or partitioned: on ${hostOf(address)}, reeve why ${shellWord(node)}`;
  // A member that was merely out of reach when this agent started may never have failed.
  const count = failures.filter((entry) => departedAt(entry) !== undefined).length;
  if (count < FLAPPING_FAILURES) return { sentences: [sentence], next: [ask] };
  return {
    verdict: `${node} is alive, but flapping: it failed ${count} times within a day.`,
    sentences: [`Most recent failure: ${sentence}`],
    next: [`List the failures: reeve history -node=${shellWord(node)} -since=24h`, ask],
  };
}

/** Reports each occasion in the last hour on which the member was suspected but proved to be alive. */
function explainRefutations(facts: WhyContext): PartialExplanation {
  const { node, self, members, now } = facts;
  const suspicions = refutedSuspicions(facts).filter((entry) => entry.node === node);
  const last = suspicions.at(-1);
  if (last === undefined) return NOTHING;
  const names = [...new Set(suspicions.flatMap(({ by }) => by ?? []))];
  const who = listed(names.map((name) => (name === self ? 'this node' : name)));
  const at = clock(last.at, now);
  const text =
    suspicions.length === 1
      ? `At ${at} ${who} got no answer from ${node}. ${node} then proved to be alive.`
      : `${who === 'this node' ? 'This node' : who} got no answer from ${node} ${suspicions.length} times within the last hour, most recently at ${at}. ${node} proved to be alive each time.`;
  if (names.length > 1) {
    const where = node === self ? 'this host' : `the host of ${node}`;
    return {
      sentences: [text],
      next: [`Several members had trouble reaching ${node}: check the load and the network of ${where}`],
    };
  }
  const isGone = members.some(({ name, status }) => name === names[0] && status === 'failed');
  const problem = isGone
    ? ` ${names[0]} has since failed, so the problem was on that member.`
    : ` No other member suspected ${node}.`;
  return { sentences: [text + problem], next: [] };
}

function refutedSuspicions({ history, now }: WhyContext): readonly HistoryEntry[] {
  const found: HistoryEntry[] = [];
  /** Suspicions that have not been refuted yet, by suspected member. */
  const open = new Map<string, HistoryEntry[]>();
  let joinedAt = Number.NEGATIVE_INFINITY;
  for (const entry of history.entries({
    ...recent(now, RECENT_MS),
    types: ['join', 'suspect', 'confirm', 'refute', 'accused', 'failed'],
  })) {
    const { type, node = '' } = entry;
    if (type === 'join') joinedAt = timeOf(entry);
    const isSuspicion = type === 'accused' || type === 'suspect' || type === 'confirm';
    if (type === 'join' || (isSuspicion && timeOf(entry) - joinedAt < REJOIN_WINDOW_MS)) continue;
    if (type === 'accused') found.push(entry);
    else if (type === 'suspect') open.set(node, [entry]);
    else if (type === 'confirm') open.get(node)?.push(entry);
    else {
      if (type === 'refute') found.push(...(open.get(node) ?? []));
      open.delete(node);
    }
  }
  return found;
}

/**
 * Explains whether an alive member is in maintenance mode or has checks that do not pass. These states can remove the
 * member from load balancers.
 */
function explainService(facts: WhyContext, member: KnownMember): PartialExplanation | undefined {
  const { node, self } = facts;
  const there = node === self ? '' : `on ${hostOf(member.address)}, `;
  const checks = `To see the check and its output: ${there}run reeve checks`;
  const failing = `The checks of ${node} have been failing${sinceOf(facts, member, HEALTH_TAG)}.`;
  const why = outOfService(member);
  if (why === 'maintenance') {
    const since = sinceOf(facts, member, MAINT_TAG);
    const isFailing = member.tags.get(HEALTH_TAG) === 'failing';
    // The tag does not show whether the run is still working on the host, or has failed there.
    const run = /^run ([\w-]+) .*\(reeve job\)$/.exec(member.tags.get(MAINT_TAG) ?? '')?.[1];
    const back =
      run === undefined
        ? `To return ${node} to service: ${there}run reeve maint off`
        : `A job has drained ${node}. For the state of its run and the next steps: reeve job status ${run}`;
    return {
      verdict: `${node} is alive, but out of service: it is in maintenance mode.`,
      sentences: [`In maintenance${since}: ${member.tags.get(MAINT_TAG)}.`, ...(isFailing ? [failing] : [])],
      next: [...(isFailing ? [checks] : []), back],
    };
  }
  if (why === 'failing')
    return {
      verdict: `${node} is alive, but out of service: its checks are failing.`,
      sentences: [failing],
      next: [checks],
    };
  if (member.tags.get(HEALTH_TAG) !== 'warning') return undefined;
  const sentence = `The checks of ${node} have reported a warning${sinceOf(facts, member, HEALTH_TAG)}. ${node} stays in service.`;
  return { sentences: [sentence], next: [checks] };
}

/**
 * The time when the tag got its current value, if this node observed that. This node's own changes are recorded as `maint`
 * entries, not as `update`.
 */
function sinceOf({ memberHistory, now }: WhyContext, member: KnownMember, tag: string): string {
  const hasOtherValue = ({ tags }: HistoryEntry): boolean =>
    tags !== undefined && tags[tag] !== member.tags.get(tag);
  const last = memberHistory.findLast(
    (entry) => entry.type === tag || entry.changed?.includes(tag) || hasOtherValue(entry),
  );
  if (last === undefined || last.unobserved === true || hasOtherValue(last)) return '';
  return ` since ${clock(last.at, now)}`;
}
