import type { DutyRecord } from '../../../../api/duties.ts';
import type { HealthProblem } from '../../../../api/health.ts';
import type { Millis } from '../../../../base/machine.ts';
import { type Finding, failedRelease, failoverMsOf, findingsOf, NO_OWNER, SETTLE_MS } from './findings.ts';
import type { DutySurvey, LocalDuty } from './survey.ts';

/**
 * The failover time that this node assumes for a duty that it has not configured. The value applies until a candidate
 * reports the real failover time. The assumed time is long enough for the `wan` profile.
 */
const ASSUMED_FAILOVER_MS: Millis = 60_000;
/**
 * How long a failed `lost` notification is reported as a problem. The agent stops retrying `lost`, so no successful run
 * will clear the report. The report must therefore expire.
 */
const FAILED_RELEASE_MS: Millis = 600_000;

export interface MonitorOutputs {
  /** Writes the start or the end of a problem to the history. */
  readonly record: (duty: string, text: string) => void;
  /** Asks a candidate how long a failover of the duty normally takes. */
  readonly askFailoverMs: (duty: string, candidate: string, onAnswer: (ms: Millis) => void) => void;
}

interface Condition {
  readonly finding: Finding;
  readonly since: Millis;
  readonly isReported: boolean;
}

interface Tracked {
  conditions: ReadonlyMap<string, Condition>;
  /**
   * The failover time of a duty that this node has not configured. This node requests the failover time once per
   * vacancy.
   */
  failoverMs?: Millis | undefined;
  release?: { readonly failures: number; readonly at: Millis };
}

/**
 * Reports a duty's condition as a health problem only if the condition persists, so that a normal failover causes no
 * warning.
 */
export class DutyMonitor {
  readonly #outputs: MonitorOutputs;
  readonly #tracked = new Map<string, Tracked>();

  constructor(outputs: MonitorOutputs) {
    this.#outputs = outputs;
  }

  /** True if a condition is pending, and will become a problem if it lasts long enough. */
  get isWaiting(): boolean {
    const conditions = [...this.#tracked.values()].flatMap((tracked) => [...tracked.conditions.values()]);
    return conditions.some(({ isReported }) => !isReported);
  }

  update(now: Millis, surveys: readonly DutySurvey[]): readonly DutyRecord[] {
    const names = new Set(surveys.map(({ name }) => name));
    for (const name of this.#tracked.keys()) if (!names.has(name)) this.#tracked.delete(name);
    return surveys.map((survey) => recordOf(survey, this.#problemsOf(now, survey)));
  }

  #problemsOf(now: Millis, survey: DutySurvey): HealthProblem[] {
    const { name } = survey;
    const tracked = this.#tracked.getOrInsert(name, { conditions: new Map() });
    const findings = [
      ...findingsOf(survey, this.#failoverMs(now, survey, tracked)),
      ...(hasFailedRelease(now, survey.local, tracked) ? [failedRelease(name)] : []),
    ];
    const conditions = new Map<string, Condition>();
    for (const finding of findings) {
      const { since = now, isReported: wasReported = false } = tracked.conditions.get(finding.key) ?? {};
      const isReported =
        wasReported || now - since >= Math.min(finding.delayMs, finding.criticalMs ?? Infinity);
      conditions.set(finding.key, { finding, since, isReported });
      if (isReported && !wasReported) this.#outputs.record(name, finding.text);
    }
    for (const [key, { finding, isReported }] of tracked.conditions)
      if (isReported && !conditions.has(key)) this.#outputs.record(name, finding.resolved);
    tracked.conditions = conditions;
    return [...conditions.values()]
      .filter(({ isReported }) => isReported)
      .map(({ finding: { what, text, next, criticalMs = Infinity }, since }) => ({
        what,
        severity: now - since >= criticalMs ? 'critical' : 'warning',
        text,
        next,
        duty: name,
      }));
  }

  #failoverMs(now: Millis, { name, local, eligible: [candidate] }: DutySurvey, tracked: Tracked): Millis {
    if (local !== undefined) return localFailoverMs(local);
    const since = tracked.conditions.get(NO_OWNER)?.since;
    if (since === undefined) tracked.failoverMs = undefined;
    else if (tracked.failoverMs === undefined && candidate !== undefined && now - since >= SETTLE_MS) {
      tracked.failoverMs = ASSUMED_FAILOVER_MS;
      this.#outputs.askFailoverMs(name, candidate, (ms) => {
        tracked.failoverMs = ms;
      });
    }
    return tracked.failoverMs ?? ASSUMED_FAILOVER_MS;
  }
}

export function localFailoverMs({ duty, lease }: LocalDuty): Millis {
  return failoverMsOf(duty.rule, lease !== undefined && lease.notInEffect === undefined);
}

/** This node's own status for a duty. */
export function localStatusOf({ duty }: LocalDuty): NonNullable<DutyRecord['here']> {
  const { phase, epoch, why, pendingTransition, supervision } = duty;
  const { acquired, verify } = supervision.report.programs;
  return {
    phase,
    epoch,
    why,
    acquired: phase === 'owning' && pendingTransition === undefined,
    failures: Math.max(acquired.consecutiveFailures, verify.consecutiveFailures),
  };
}

function hasFailedRelease(now: Millis, local: LocalDuty | undefined, tracked: Tracked): boolean {
  if (local === undefined) return false;
  const { failures, consecutiveFailures } = local.duty.supervision.report.programs.lost;
  if (tracked.release?.failures !== failures) tracked.release = { failures, at: now };
  const isRecent = now - tracked.release.at < FAILED_RELEASE_MS;
  return consecutiveFailures > 0 && isRecent && local.duty.phase !== 'owning';
}

function recordOf(survey: DutySurvey, problems: readonly HealthProblem[]): DutyRecord {
  const { name, owners, offered, local, acting, ineligible, failing, stuck, lease } = survey;
  const unowned = problems.some(({ what }) => what === 'duty') ? 'vacant' : 'failover';
  return {
    name,
    owners,
    offered,
    ...(local !== undefined && { here: localStatusOf(local) }),
    state: acting.length > 0 ? 'owned' : unowned,
    acting,
    failing,
    ...(stuck.length > 0 && { stuck }),
    ineligible,
    ...(lease !== undefined && { lease }),
    problems,
  };
}
