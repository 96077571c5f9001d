import { resolve } from 'node:path';
import type { NamedProgram } from '../../../process/spec.ts';
import { foreignWriters } from '../../../system/scripts/script-files.ts';
import type { Steps } from '../../../system/time-slices.ts';
import { mapSteps } from '../../../system/time-slices.ts';
import type { AgentConfig } from '../config.ts';

/** Yields warnings about configured programs that other users can modify. Applies only if the agent runs as root. */
export function* programNotes(
  config: Pick<AgentConfig, 'handlers' | 'supervised' | 'checks' | 'duties' | 'jobs' | 'renderers'>,
): Steps<readonly string[]> {
  const { handlers, supervised, checks, duties, jobs, renderers } = config;
  const programs: readonly Program[] = [
    ...handlers.map(({ kind, command }) => ({
      what: `event handler '${command}'`,
      command: kind === 'module' ? [resolve(command)] : ['sh', '-c', command],
    })),
    ...supervised.map(({ name, command, directory, user }) => ({
      what: `handler '${name}'`,
      command,
      directory,
      user,
    })),
    ...checks.flatMap(({ program }) => (program ? [{ ...program, what: `check '${program.name}'` }] : [])),
    ...duties.flatMap(({ rule, program, additionalProgram, verify, rank }) =>
      [program, additionalProgram, verify?.program, rank].flatMap((one) =>
        one ? [{ ...one, what: `duty '${rule.name}'` }] : [],
      ),
    ),
    ...jobs.map((job) => ({ ...job, what: `job '${job.name}'` })),
    ...renderers.flatMap(({ name, commands }) =>
      Object.values(commands).map((command) => ({ what: `renderer '${name}'`, command: command ?? [] })),
    ),
  ];
  const notes = yield* mapSteps(programs, ({ what, command, directory, user }) =>
    foreignWriters(command, directory, user?.uid).map((text) => `Warning: ${what}: ${text}`),
  );
  return notes.flat();
}

type Program = Pick<NamedProgram, 'command'> &
  Partial<Pick<NamedProgram, 'directory' | 'user'>> & { readonly what: string };
