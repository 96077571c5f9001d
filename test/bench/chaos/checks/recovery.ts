import { entriesOf, HOSTS, type Log, ownersOf, type Violation, viewsOf } from '../log.ts';
import { scriptsOf } from './jobs.ts';
import { EXITS, Spans } from './spans.ts';

/** What must be true at the end of a log, once the faults have ended and the cluster has had time to recover. */

/** A change survives the faults of one round if this many members have confirmed it. */
const MIN_CONFIRMED = 3;

export function unrecovered(log: Log): Violation[] {
  const at = log.at(-1)?.at ?? 0;
  const found: Violation[] = [];
  const report = (invariant: string, text: string): void => void found.push({ invariant, at, text });
  const owners = ownersOf(log);
  if (owners.length !== 1)
    report('has-owner', `the duty has ${owners.length} owners: [${owners.join(', ')}]`);

  const views = viewsOf(log);
  const valuesOf = (key: string): string[] => HOSTS.map((host) => views.get(host)?.[key] ?? '');
  for (const [key, allowed] of allowedValues(log)) {
    const feature = key.includes('/') ? 'services' : 'settings';
    const values = valuesOf(key);
    const [value = ''] = values;
    if (values.some((other) => other !== value))
      report(`${feature}-converge`, `the hosts have different values of ${key}: ${JSON.stringify(values)}`);
    else if (!allowed.includes(value))
      report(`${feature}-survive`, `${key} is '${value}' instead of one of ${JSON.stringify(allowed)}`);
  }
  for (const host of HOSTS) {
    const statuses = valuesOf(host);
    if (statuses.every((status) => status === 'passing')) continue;
    const invariant = statuses.every((status) => status === 'maintenance')
      ? 'no-host-left-drained'
      : 'services-converge';
    report(invariant, `the hosts list ${host} as ${JSON.stringify(statuses)}`);
  }
  return found;
}

/** For each key, the values that no confirmed write has certainly replaced. */
function allowedValues(log: Log): Map<string, string[]> {
  const spans = new Spans(log);
  const replies = new Map(entriesOf(log, 'written').map((reply) => [reply.id, reply]));
  const checkpoints = entriesOf(log, 'checkpoint');
  const writes = entriesOf(log, 'write').map(({ id, key, value, host, at }) => {
    const reply = replies.get(id);
    // A request without a reply may take effect at any time in its round.
    const to =
      (reply ?? checkpoints.find((checkpoint) => checkpoint.at > at))?.at ?? Number.POSITIVE_INFINITY;
    // Only its own host stores a registration.
    const isLost = key.endsWith('/api') && spans.mayHaveLost(host, to, Number.POSITIVE_INFINITY);
    return { key, value, from: at, to, confirmed: isLost ? 0 : (reply?.confirmed ?? 0) };
  });
  const allowed = new Map<string, string[]>();
  for (const key of new Set(writes.map((write) => write.key))) {
    const own = writes.filter((write) => write.key === key);
    const unset = { value: '', to: -1, confirmed: HOSTS.length };
    // The later write wins, whatever the clocks say, if a member that had the earlier value has confirmed it. One member
    // that confirmed both writes is not enough, because it may have lost its state in between.
    const remaining = [unset, ...own].filter(
      (earlier) =>
        !own.some(
          ({ from, confirmed }) =>
            from > earlier.to &&
            confirmed >= MIN_CONFIRMED &&
            (confirmed === HOSTS.length || confirmed + earlier.confirmed >= HOSTS.length + 2),
        ),
    );
    allowed.set(key, [...new Set(remaining.map(({ value }) => value))]);
  }
  return allowed;
}

/**
 * The hosts that may be drained for a documented reason that arose since the last checkpoint. The harness ends the
 * maintenance of these hosts only, so that any other drained host becomes a violation.
 */
export function drainedWithReason(log: Log): string[] {
  const spans = new Spans(log);
  const since = entriesOf(log, 'checkpoint').at(-1)?.at ?? 0;
  const draining = new Set(entriesOf(log, 'run').flatMap(({ run, drains }) => (drains ? [run] : [])));
  const failed = scriptsOf(log).filter(
    ({ run, at, end }) => draining.has(run) && at >= since && end?.ok !== true,
  );
  const views = entriesOf(log, 'view');
  const wasDrained = (host: string, from: number, to: number): boolean => {
    const before = viewsOf(views.filter(({ at }) => at < from)).values();
    const later = views.filter(({ at }) => at >= from && at <= to).map(({ view }) => view);
    return [...before, ...later].some((view) => view[host] === 'maintenance');
  };
  // An agent that exits during a drain cannot know whether the job has succeeded, and an outdated disk may still say so.
  const interrupted = spans
    .during(EXITS, since, Number.POSITIVE_INFINITY)
    .filter(({ host, from, to }) => wasDrained(host, from, to) || spans.isDiskBehind(host, from, to));
  return [...new Set([...failed, ...interrupted].map(({ host }) => host))];
}
