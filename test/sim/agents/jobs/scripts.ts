import type { JobRequest } from '../../../../src/api/jobs.ts';
import { bytesOfText, textOfBytes } from '../../../../src/base/bytes.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import type { JobSpec } from '../../../../src/features/jobs/config.ts';
import { MAX_INLINE_OUTPUT_BYTES } from '../../../../src/features/jobs/core/messages.ts';
import type { ScriptEnd } from '../../../../src/features/jobs/core/target/parts.ts';
import type { JobSystem } from '../../../../src/features/jobs/target/system.ts';
import type { Agent } from '../agent.ts';
import { pick, upTo } from '../stage.ts';
import type { JobHost } from './job-host.ts';

/** One execution of a job's script. */
export interface Script {
  readonly request: JobRequest;
  readonly output: Uint8Array;
  readonly startedAt: Millis;
  /** True if the agent that started the script has exited. */
  isOrphan: boolean;
  end?: Pick<ScriptEnd, 'how' | 'exitCode'> & { readonly at: Millis };
}

type Finish = (how: ScriptEnd['how'], exitCode?: number) => void;

/** The scripts of one host. They run in the operating system, so they can outlive the agent. */
export class Scripts {
  readonly #host: JobHost;
  readonly #running = new Map<Script, Finish>();

  constructor(host: JobHost) {
    this.#host = host;
  }

  get running(): Script[] {
    return [...this.#running.keys()];
  }

  systemOf(agent: Agent): JobSystem {
    const nothing = (): void => undefined;
    return {
      start: (...job) => this.#start(agent, ...job),
      orphanOf: (id) => {
        const found = [...this.#running].find(([{ request, isOrphan }]) => isOrphan && request.id === id);
        return found && { pid: 4_711, stop: () => found[1]('signalled') };
      },
      bootId: () => `boot ${agent.host.machine.boots}`,
      verify: async () => ({ refusal: 'no signer is trusted' }),
      prepare: nothing,
      beginShutdown: nothing,
      close: nothing,
    };
  }

  /** The scripts survive the agent, unless the service manager kills them too. */
  agentExits(): void {
    const { stage, monitor } = this.#host.scene;
    if (this.#running.size === 0) return;
    for (const script of this.#running.keys()) script.isOrphan = true;
    if (stage.random.below(2) === 0) this.killOrphans();
    else monitor.saw('script that survives its agent');
  }

  killOrphans(): void {
    for (const [{ isOrphan }, finish] of this.#running) if (isOrphan) finish('signalled');
  }

  #start(
    { process }: Agent,
    spec: JobSpec,
    request: JobRequest,
    input: Uint8Array,
  ): ReturnType<JobSystem['start']> {
    const host = this.#host;
    const { stage, monitor, maxScriptMs } = host.scene;
    const { world, random } = stage;
    const text = `${host.name} ${request.round} ${textOfBytes(input)}`;
    const output = bytesOfText(text.padEnd(pick(random, [0, 0, MAX_INLINE_OUTPUT_BYTES + 1])));
    const script: Script = { request, output, startedAt: world.now, isOrphan: false };
    let settle: (end: ScriptEnd) => void = () => undefined;
    const done = new Promise<ScriptEnd>((resolve) => {
      settle = resolve;
    });
    const finish: Finish = (how, exitCode) => {
      if (!this.#running.delete(script)) return;
      const end = { how, ...(exitCode !== undefined && { exitCode }) };
      host.base.scripts.delete(kill);
      cancelTimeout();
      script.end = { ...end, at: world.now };
      host.step(() => `the script of ${request.id} ends: ${how} ${exitCode ?? ''}`);
      process.later(0, () => settle({ ...end, output, cutBytes: 0 }));
    };
    const kill = (): void => finish('signalled');
    // The agent enforces the timeout, so an orphan has none.
    const cancelTimeout = process.clock.after(spec.timeoutMs, () => finish('timed-out'));
    host.step(() => `the script of ${request.id} starts in round ${request.round}`, true);
    monitor.scriptStarts(host, script, input);
    this.#running.set(script, finish);
    host.base.scripts.add(kill);
    world.after(
      upTo(random, [5, maxScriptMs, maxScriptMs, maxScriptMs]),
      () => script.end ?? this.#act(spec, finish),
    );
    return {
      done,
      output: () => ({ output, cutBytes: 0 }),
      stop: () => world.after(upTo(random, [1, spec.stopGraceMs]), () => finish('stopped')),
    };
  }

  #act({ drain, reboot, rebootTimeoutMs }: JobSpec, finish: Finish): void {
    const host = this.#host;
    const {
      stage: { random },
      scriptFailureRate,
    } = host.scene;
    const problem =
      random.float() < scriptFailureRate
        ? pick(random, ['fails', 'fails', 'hangs', 'breaks', 'does nothing'])
        : undefined;
    if (problem === 'hangs') return;
    if (problem === 'fails') finish('exited', 1 + random.below(3));
    else if (problem === 'does nothing') finish('exited', 0);
    else {
      if (drain || reboot) host.setChecks(problem !== 'breaks');
      // The script of a reboot job either returns before the shutdown, or is killed by the shutdown.
      if (!reboot || random.below(2) === 0) finish('exited', 0);
      if (reboot) host.reboot(upTo(random, [1_000, rebootTimeoutMs / 3]));
    }
  }
}
