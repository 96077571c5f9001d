import { shownCommand } from '../../../system/programs/shown-command.ts';
import type { ProgramSpec } from '../../../system/scripts/spec.ts';
import type { AgentConfig } from '../config.ts';

export interface ConfiguredProgram extends Partial<ProgramSpec> {
  /** Names the program's owner in a warning, such as `handler 'deploy'`. */
  readonly what: string;
  readonly command: readonly string[];
  readonly isModule?: boolean;
  /** True if a service starts the program in a transient unit, outside the agent's sandbox. */
  readonly hasOwnUnit?: boolean;
}

/** Lists every program that a configuration can start. */
export function configuredPrograms(config: AgentConfig): readonly ConfiguredProgram[] {
  const { serfEntries, namedHandlers, checks, duties, jobs, renderers, values } = config;
  return [
    ...serfEntries.map(({ kind, command }) => ({
      what: `event handler '${shownCommand(command)}'`,
      command: kind === 'module' ? [command.includes('/') ? command : `./${command}`] : ['sh', '-c', command],
      isModule: kind === 'module',
    })),
    ...namedHandlers.map((handler) => ({ ...handler, what: `handler '${handler.name}'` })),
    ...checks.flatMap(({ program }) => (program ? [{ ...program, what: `check '${program.name}'` }] : [])),
    ...duties.flatMap(({ rule, program, additionalProgram, verify, rank }) =>
      [program, additionalProgram, verify?.program, rank].flatMap((command) =>
        command ? [{ ...command, what: `duty '${rule.name}'` }] : [],
      ),
    ),
    ...jobs.map(jobProgram),
    ...renderers.flatMap(({ name, commands }) =>
      Object.values(commands).map((command) => ({ what: `renderer '${name}'`, command: command ?? [] })),
    ),
    ...(['start_join', 'retry_join', 'anchors'] as const).flatMap((what) =>
      values[what]
        .filter((entry) => entry.startsWith('exec:'))
        .map((entry) => ({ what, command: ['sh', '-c', entry.slice('exec:'.length)] })),
    ),
  ];
}

export function jobProgram(job: AgentConfig['jobs'][number]): ConfiguredProgram {
  return { ...job, what: `job '${job.name}'`, hasOwnUnit: !job.sandbox };
}
