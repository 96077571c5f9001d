import type { Millis } from '../../../../src/base/machine.ts';
import type { Host } from '../host.ts';
import type { ScriptCall, ScriptPlan } from '../programs.ts';
import type { Stage } from '../stage.ts';

export const DUTY = 'vip';

/** The work of the duty on one host. It lasts from the start of `acquired` to the end of `lost`, even without an agent. */
export interface Work {
  readonly epoch: number;
  /** True once `lost` has begun. */
  isEnding: boolean;
}

export interface WorkOptions {
  /** Decides how long a run of the duty's script takes, and whether it fails. */
  plan(host: Host, event: 'acquired' | 'handover' | 'lost'): Pick<ScriptPlan, 'tookMs' | 'code'>;
  /** Called when `acquired` begins, and when a `lost` that stops work begins. */
  onBegin?(host: Host, event: 'acquired' | 'handover' | 'lost'): void;
  /** Called when the work of a host has begun or ended. */
  onChange?(): void;
}

/** Provides the script `duty`, and knows from that script alone which hosts do the duty's work. */
export class DutyWork {
  readonly #works = new Map<Host, Work & { readonly boots: number }>();
  readonly #options: WorkOptions;

  constructor(stage: Stage, options: WorkOptions) {
    this.#options = options;
    stage.scripts.set('duty', (call) => this.#run(call));
  }

  get hosts(): Host[] {
    return [...this.#works.keys()].filter((host) => this.on(host) !== undefined);
  }

  /** A power failure ends the work. */
  on(host: Host): Work | undefined {
    const work = this.#works.get(host);
    return work?.boots === host.machine.boots ? work : undefined;
  }

  /** Ends the work without a script. */
  end(host: Host): void {
    this.#works.delete(host);
    this.#options.onChange?.();
  }

  #run({ agent: { host }, env }: ScriptCall): ScriptPlan {
    const { plan, onBegin, onChange } = this.#options;
    if (env.get('SERF_EVENT') === 'duty-acquired') {
      const epoch = Number(env.get('REEVE_DUTY_EPOCH'));
      host.note?.(`SCRIPT acquired with epoch ${epoch}`);
      this.#works.set(host, { epoch, isEnding: false, boots: host.machine.boots });
      onBegin?.(host, 'acquired');
      onChange?.();
      return plan(host, 'acquired');
    }
    const work = this.on(host);
    const event = env.get('REEVE_DUTY_REASON') === 'handover' ? 'handover' : 'lost';
    const planned = plan(host, event);
    if (work === undefined) return planned;
    host.note?.(`SCRIPT ${event} for ${Math.round(planned.tookMs)} ms`);
    work.isEnding = true;
    onBegin?.(host, event);
    const onEnd = (isComplete: boolean): void => {
      if (isComplete && !planned.code && this.on(host) === work) this.end(host);
    };
    return { ...planned, onEnd };
  }
}

export interface LeaseTerms {
  readonly leaseMs: Millis;
  readonly voters: readonly string[];
}

/** Writes the duty to the host's configuration file. `more` has further keys of the duty. */
export function configureDuty(host: Host, { leaseMs, voters }: LeaseTerms, more: object = {}): void {
  const lease = { ...(leaseMs > 0 && { lease: `${leaseMs}ms` }), ...(voters.length > 0 && { voters }) };
  host.config['duties'] = { [DUTY]: { command: ['duty'], ...lease, ...more } };
}

/** The duty that the address recipe writes by default. */
export const DEFAULT_ADDRESS = { command: ['duty', '10.9.9.9/32', 'eth0'], quorum: '50%' };
/** With this `grace`, an agent treats that duty as 3.0.0 does: it announces no lease, and ignores heartbeats. */
export const AS_IN_3_0 = { ...DEFAULT_ADDRESS, grace: '10s' };

/** Gives the host a saved state without votes, so that its voter does not abstain for the first 10 s. */
export function giveEmptyVotes({ machine: { disk } }: Host): void {
  disk.replace(new Map([...disk.files, ['votes.json', Buffer.from('{"votes":[],"evictedEpoch":0}')]]));
}
