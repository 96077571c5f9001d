import { DUTY_ANSWER, type DutyAnswer, type DutyList } from '../../api/duties.ts';
import type { HealthProblem } from '../../api/health.ts';
import { ipText } from '../../base/address.ts';
import { isUnsupported } from '../../base/direct.ts';
import { CodedError } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { Cancel, Clock } from '../../system/platform/clock.ts';
import { type Requests, TEXT, type Topics } from '../../system/platform/topics.ts';
import { DutyMonitor, localFailoverMs, localStatusOf } from './core/report/monitor.ts';
import { type LocalDuty, surveyDuties } from './core/report/survey.ts';

/** The direct channel topic on which an agent asks another member for a duty's status. See docs/protocol/duties.md. */
const REQUESTS = { 'duty-status': { request: TEXT, reply: DUTY_ANSWER } };
const MAX_ANSWER_MS = 2_000;
const MAX_PROBE_MS = 250;
/** Membership changes within this time are batched into one update, because each update reads the tags of all members. */
const UPDATE_DELAY_MS = 500;

export interface ReporterParts {
  readonly cluster: { localMember(): MemberInfo; members(): readonly MemberInfo[] };
  readonly clock: Clock;
  readonly topics: Pick<Topics, 'support' | 'requests'>;
  /** Tries to open a TCP connection, for at most `limitMs`. */
  readonly probePort: (address: Address, limitMs: number) => Promise<'accepts' | 'refused' | 'silent'>;
  /** Returns this node's duties as they were at the last evaluation. */
  readonly local: () => readonly LocalDuty[];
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
   */
  async ask(name: string, member: string): Promise<DutyAnswer> {
    const { cluster, signal } = this.#parts;
    if (member === cluster.localMember().name) return this.#answer(name);
    try {
      return await this.#requests.ask(member, 'duty-status', name, { timeoutMs: MAX_ANSWER_MS, signal });
    } catch (error) {
      if (isUnsupported(error)) return { result: 'unsupported' };
      const code = error instanceof CodedError ? error.code : undefined;
      return {
        result: code === 'ERR_DIRECT_UNREACHABLE' && (await this.#isDown(member)) ? 'down' : 'silent',
      };
    }
  }

  async #isDown(member: string): Promise<boolean> {
    const found = this.#parts.cluster.members().find(({ name }) => name === member);
    const ip = found && ipText(found.addr);
    if (found === undefined || ip === undefined) return false;
    return (await this.#parts.probePort({ ip, port: found.port }, MAX_PROBE_MS)) === 'refused';
  }

  #answer(name: string): DutyAnswer {
    this.#parts.evaluate();
    const local = this.#parts.local().find(({ duty }) => duty.rule.name === name);
    if (local === undefined) return { result: 'answered' };
    return { result: 'answered', status: localStatusOf(local), failover_ms: localFailoverMs(local) };
  }

  #update(): DutyList {
    const { clock, cluster, topics, local } = this.#parts;
    const { name: self } = cluster.localMember();
    const canVote = (member: string): boolean => topics.support(member) !== 'no';
    const surveys = surveyDuties({ self, members: cluster.members(), local: local(), canVote });
    const duties = this.#monitor.update(clock.now(), surveys);
    if (this.#monitor.isWaiting) this.schedule();
    return { node: self, duties };
  }
}
