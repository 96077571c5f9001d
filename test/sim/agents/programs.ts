import { NO_BYTES } from '../../../src/base/bytes.ts';
import type { Millis } from '../../../src/base/machine.ts';
import type { ProgramResult } from '../../../src/system/programs/running-program.ts';
import { RunHistory } from '../../../src/system/scripts/history.ts';
import type { ProgramRunner } from '../../../src/system/scripts/runner.ts';
import type { ProgramSpec } from '../../../src/system/scripts/spec.ts';
import type { Agent } from './agent.ts';

export interface ScriptCall {
  readonly agent: Agent;
  readonly args: readonly string[];
  readonly env: ReadonlyMap<string, string>;
  readonly input: Uint8Array;
}

/** The planned behavior of a fake script. A script survives the exit of its agent, but not a power failure. */
export interface ScriptPlan {
  readonly tookMs: Millis;
  /** The exit code; 0 by default. */
  readonly code?: number;
  readonly output?: string;
  /** Called when the script has exited. `isComplete` is false if the script was terminated before it finished. */
  onEnd?(isComplete: boolean): void;
}

/** Called when the script starts. */
export type Script = (call: ScriptCall) => ScriptPlan;

/** Starts a fake script. The agent receives the result only if the agent's process is still running. */
export function startScript(
  agent: Agent,
  spec: Pick<ProgramSpec, 'command' | 'timeoutMs'>,
  env: ScriptCall['env'],
  input: Uint8Array = NO_BYTES,
) {
  const { host, process } = agent;
  const { world, scripts, random } = host.stage;
  const [name = '', ...args] = spec.command;
  const script = scripts.get(name);
  if (script === undefined) throw new Error(`no workload has defined the script '${name}'`);
  const plan = script({ agent, args, env, input });
  const beganAt = world.now;
  let why: ProgramResult['why'] = 'finished';
  let settle: (result: ProgramResult) => void = () => undefined;
  const done = new Promise<ProgramResult>((resolve) => {
    settle = resolve;
  });
  const end = (isComplete: boolean): void => {
    if (!host.scripts.delete(kill)) return;
    cancelTimeout?.();
    plan.onEnd?.(isComplete);
    const output = Buffer.from(plan.output ?? '');
    const result: ProgramResult = {
      exit: isComplete ? { type: 'code', code: plan.code ?? 0 } : { type: 'signal', signal: 'SIGTERM' },
      why,
      output,
      outputBytes: output.length,
      errors: NO_BYTES,
      isOutputOpen: false,
      tookMs: world.now - beganAt,
    };
    process.later(0, () => settle(result));
  };
  const kill = (): void => end(false);
  const stop = (graceMs: Millis, reason: ProgramResult['why'] = 'stopped'): void => {
    if (!host.scripts.has(kill)) return;
    if (why === 'finished') why = reason;
    // Most scripts exit at SIGTERM, and some need SIGKILL.
    world.after(random.below(4) === 0 ? graceMs : Math.min(graceMs, 1), kill);
  };
  const cancelTimeout =
    spec.timeoutMs > 0 ? process.clock.after(spec.timeoutMs, () => stop(1, 'timeout')) : undefined;
  host.scripts.add(kill);
  if (Number.isFinite(plan.tookMs)) world.after(plan.tookMs, () => end(true));
  return { done, stop };
}

/** Runs the programs of duties, checks and handlers as fake scripts. */
export function fakeRunner(agent: Agent): ProgramRunner {
  return {
    history: new RunHistory({ clock: agent.process.clock }),
    begin(spec, work) {
      const { done, stop } = startScript(agent, spec, work.about, work.input);
      const outcome = done.then(({ exit, why, output, errors }) => {
        const ok = why === 'finished' && exit.type === 'code' && exit.code === 0;
        const publicExit = exit.type === 'code' ? `exit status ${exit.code}` : undefined;
        return { ok, exit: publicExit ?? why, publicExit, output, errors };
      });
      return { done: outcome, stop: (graceMs) => stop(graceMs) };
    },
    runQuietly(spec, about, until, graceMs = 500) {
      const { done, stop } = startScript(agent, spec, about);
      const abort = (): void => stop(graceMs);
      until.addEventListener('abort', abort, { once: true });
      return done.finally(() => until.removeEventListener('abort', abort));
    },
  };
}
