import {
  DUTY_ANSWER,
  type DutyAnswer,
  type DutyAvailability,
  type DutyList,
  type LeaveImpact,
} from '../../api/duties.ts';
import type { HealthProblem } from '../../api/health.ts';
import { ipText } from '../../base/address.ts';
import { isUnsupported } from '../../base/direct.ts';
import { CodedError } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { Cancel, Clock } from '../../system/platform/clock.ts';
import { type Requests, TEXT, type Topics } from '../../system/platform/topics.ts';
import { askAvailability, candidateNames, ownAvailability } from './availability.ts';
import type { DutyRule } from './core/ownership.ts';
import { DutyMonitor, localFailoverMs, localStatusOf } from './core/report/monitor.ts';
import { type DutySurvey, type LocalDuty, surveyDuties } from './core/report/survey.ts';
import { leaveImpact } from './leave-impact.ts';

/** The direct channel topic on which an agent asks another member for a duty's status. See docs/protocol/duties.md. */
const REQUESTS = { 'duty-status': { request: TEXT, reply: DUTY_ANSWER } };
const MAX_ANSWER_MS = 2_000;
const MAX_PROBE_MS = 250;
/** Membership changes within this time are batched into one update, because each update reads the tags of all members. */
const UPDATE_DELAY_MS = 500;

export interface ReporterParts {
  readonly cluster: {
    localMember(): MemberInfo;
    members(): readonly MemberInfo[];
    departureOf(name: string): 'stopped' | 'gone' | undefined;
    willReturn(name: string): boolean;
  };
  readonly clock: Clock;
  readonly topics: Pick<Topics, 'support' | 'requests'>;
  /** Tries to open a TCP connection, for at most `limitMs`. */
  readonly probePort: (address: Address, limitMs: number) => Promise<'accepts' | 'refused' | 'silent'>;
  /** Returns this node's duties as they were at the last evaluation. */
  readonly local: () => readonly LocalDuty[];
  readonly hasSettled: (rule: DutyRule) => boolean;
  /** Evaluates this node's duties again. */
  readonly evaluate: () => void;
  readonly record: (duty: string, text: string) => void;
  readonly signal: AbortSignal;
}

/** Reports on all duties of the cluster, including the duties that this node has not configured. */
export class DutyReporter {
  readonly #parts: ReporterParts;
  readonly #monitor: DutyMonitor;
  readonly #requests: Requests<typeof REQUESTS>;
  #cancelUpdate: Cancel | undefined;

  constructor(parts: ReporterParts) {
    this.#parts = parts;
    this.#monitor = new DutyMonitor({
      record: parts.record,
      askFailoverMs: (name, member, onAnswer) =>
        void this.ask(name, member).then(({ failover_ms: ms }) => ms !== undefined && onAnswer(ms)),
    });
    this.#requests = parts.topics.requests(REQUESTS);
    this.#requests.serve('duty-status', (_from, name) => this.#answer(name));
    parts.signal.addEventListener('abort', () => this.#cancelUpdate?.(), { once: true });
  }

  /** Schedules an update, so that the start and end of problems are recorded even if no client asks for a report. */
  schedule(): void {
    if (this.#cancelUpdate !== undefined || this.#parts.signal.aborted) return;
    this.#cancelUpdate = this.#parts.clock.after(UPDATE_DELAY_MS, () => {
      this.#cancelUpdate = undefined;
      this.#update();
    });
  }

  list(): DutyList {
    this.#parts.evaluate();
    return this.#update();
  }

  problems(): readonly HealthProblem[] {
    return this.#update().duties.flatMap(({ problems = [] }) => problems);
  }

  /**
   * Asks a member for the member's local status of a duty. The member's tags are not enough, for two reasons. Tags do
   * not distinguish a claim from ownership, and tags remain visible after the member has failed.
   *
   * @param probes true to distinguish `down` from `silent`, with a TCP connection that bypasses the platform's transport
   */
  async ask(name: string, member: string, probes = false): Promise<DutyAnswer> {
    const { cluster, signal } = this.#parts;
    if (member === cluster.localMember().name) return this.#answer(name);
    try {
      return await this.#requests.ask(member, 'duty-status', name, { timeoutMs: MAX_ANSWER_MS, signal });
    } catch (error) {
      if (isUnsupported(error)) return { result: 'unsupported' };
      const code = error instanceof CodedError ? error.code : undefined;
      return {
        result:
          probes && code === 'ERR_DIRECT_UNREACHABLE' && (await this.#isDown(member)) ? 'down' : 'silent',
      };
    }
  }

  availability(isAffected: (candidate: string) => boolean): Promise<DutyAvailability[]> {
    const surveys = this.#surveys().filter((survey) => candidateNames(survey).some(isAffected));
    return askAvailability(surveys, (name, member) => this.ask(name, member));
  }

  leaveImpact(): Promise<LeaveImpact> {
    const { cluster, clock } = this.#parts;
    return leaveImpact(this.#surveys(), {
      self: cluster.localMember().name,
      members: cluster.members(),
      clock,
      ask: (name, member) => this.ask(name, member),
    });
  }

  async #isDown(member: string): Promise<boolean> {
    const found = this.#parts.cluster.members().find(({ name }) => name === member);
    const ip = found && ipText(found.addr);
    if (found === undefined || ip === undefined) return false;
    return (await this.#parts.probePort({ ip, port: found.port }, MAX_PROBE_MS)) === 'refused';
  }

  #answer(name: string): DutyAnswer {
    this.#parts.evaluate();
    const survey = this.#surveys().find((candidate) => candidate.name === name);
    if (survey?.local === undefined) return { result: 'answered' };
    const { local } = survey;
    const { cluster, hasSettled } = this.#parts;
    return {
      result: 'answered',
      status: localStatusOf(local),
      failover_ms: localFailoverMs(local),
      availability: ownAvailability(cluster.localMember().name, survey, hasSettled(local.duty.rule)),
    };
  }

  #surveys(): readonly DutySurvey[] {
    const { cluster, topics, local } = this.#parts;
    const canVote = (member: string): boolean => topics.support(member) !== 'no';
    return surveyDuties({
      self: cluster.localMember().name,
      members: cluster.members(),
      local: local(),
      canVote,
      // A host that was drained for a reboot is gone for the guards, but it keeps its vote.
      departureOf: (member) => (cluster.willReturn(member) ? 'stopped' : cluster.departureOf(member)),
    });
  }

  #update(): DutyList {
    const { clock, cluster } = this.#parts;
    const duties = this.#monitor.update(clock.now(), this.#surveys());
    if (this.#monitor.isWaiting) this.schedule();
    return { node: cluster.localMember().name, duties };
  }
}
