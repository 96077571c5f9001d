import type { Verdict } from '../../../api/service.ts';
import { ipText } from '../../../base/address.ts';
import { messageOf } from '../../../base/errors.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { commandEnvironment } from '../../../system/programs/command-environment.ts';
import { type Environment, exitText } from '../../../system/programs/run-program.ts';
import type { ProgramRunner } from '../../../system/scripts/runner.ts';
import type { Probe, Probed } from '../checks.ts';
import type { CheckConfig } from '../config.ts';
import type { CheckSpec } from '../spec.ts';
import { httpProbe } from './http.ts';
import { OUTPUT_BYTES, tcpProbe } from './network.ts';
import { TrustStore } from './trust-store.ts';
import { unitProbe } from './unit.ts';

export interface SystemProbeParts {
  readonly env: Environment;
  readonly config: () => { readonly checks: readonly CheckConfig[] };
  readonly runner: Pick<ProgramRunner, 'runQuietly'>;
  readonly self: () => MemberInfo;
}

/** Returns the function that probes this host with real connections and programs. */
export function systemProbe(parts: SystemProbeParts): Probe {
  const trust = new TrustStore(parts.env);
  return async (spec, until) => {
    try {
      const memberIp = ipText(parts.self().addr);
      if (spec.http !== undefined) return await httpProbe({ ...spec, ...spec.http, memberIp }, trust, until);
      switch (spec.kind) {
        case 'tcp':
          return await tcpProbe(spec, until, memberIp);
        case 'unit':
          return await unitProbe(spec, commandEnvironment(parts.env), until);
        default:
          return await programProbe(parts, spec, until);
      }
    } catch (error) {
      return { verdict: 'failing', text: messageOf(error), output: '' };
    }
  };
}

/**
 * Runs the check's program with the user, environment and limits that apply to a handler. A timeout kills all
 * processes of the program.
 */
async function programProbe(
  { config, runner, self }: SystemProbeParts,
  spec: CheckSpec,
  until: AbortSignal,
): Promise<Probed> {
  const program = config().checks.find((check) => check.spec.name === spec.name)?.program;
  if (program === undefined) throw new Error('the check is no longer configured');
  const about = new Map([
    ['REEVE_CHECK', spec.name],
    ['REEVE_SELF_ADDR', ipText(self().addr) ?? ''],
  ]);
  const { exit, why, output, errors, notStarted } = await runner.runQuietly(program, about, until);
  const printed = Buffer.concat([output, errors]).subarray(-OUTPUT_BYTES).toString('utf8');
  const isStuck = exit.type === 'error' && why !== 'finished';
  const late = why === 'timeout' ? `no result within ${spec.timeoutMs / 1_000}s` : undefined;
  const text = notStarted ?? late ?? exitText(exit) ?? 'exit status 0';
  const verdict = late === undefined && exit.type === 'code' ? verdictOf(exit.code, spec) : 'failing';
  return { verdict, text, output: printed, isStuck };
}

function verdictOf(exitCode: number, { warning }: Pick<CheckSpec, 'warning'>): Verdict {
  if (exitCode === 0) return 'passing';
  return exitCode === warning ? 'warning' : 'failing';
}
