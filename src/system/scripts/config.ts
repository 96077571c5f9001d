import { BlockError } from '../../base/block-error.ts';
import { bytesOfText } from '../../base/bytes.ts';
import type { Block, BlockFields, Decoded } from '../../base/config-spec.ts';
import { decoded } from '../../base/config-spec.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { shellWord } from '../../base/text.ts';
import { SECRET_VARIABLES } from './environment.ts';
import type { EnvironmentRule, NamedProgram, ProgramSpec, ProgramUser } from './spec.ts';

/** The fields with which handlers, checks, duties and jobs describe a program. */
export const PROGRAM_FIELDS = {
  run: { type: 'string', doc: 'A command for `/bin/sh -c`. Set either `run` or `command`.' },
  command: { type: 'strings', doc: 'A program and its arguments, started without a shell.' },
  timeout: {
    type: 'duration',
    defaultText: '`handler_timeout`',
    doc: 'Maximum run time of the program. 0 disables the limit.',
  },
  stop_grace: { type: 'duration', default: '5s', doc: 'Time to wait after SIGTERM before sending SIGKILL.' },
  user: { type: 'string', doc: "User to run as, with all of that user's groups. Requires `setpriv`." },
  directory: { type: 'string', defaultText: "the agent's working directory", doc: 'Working directory.' },
  environment: {
    type: 'block',
    doc: "Environment variables for the program, in addition to those that the agent sets. The agent's secrets are never passed to the program.",
    fields: {
      inherit: {
        type: 'strings',
        defaultText: 'all',
        doc: 'Names of the variables to inherit from the agent. No other variables are inherited.',
      },
      set: { type: 'map', doc: 'Additional variables and their values.' },
    },
  },
} as const satisfies BlockFields;

type Program = Decoded<typeof PROGRAM_FIELDS>;

export interface SpecSources {
  readonly host: { user(name: string): ProgramUser | undefined };
  /** The value of `handler_timeout`. */
  readonly timeoutMs: number;
}

/** @throws CodedError `ERR_HANDLER_SPEC` if the user does not exist or the environment is invalid */
export function programSpec(program: Program, sources: SpecSources): ProgramSpec {
  const { run } = program;
  const command = run === undefined ? (program.command ?? []) : ['/bin/sh', '-c', run];
  return {
    command,
    shown: run ?? command.map(shellWord).join(' '),
    user: userOf(program, sources.host),
    directory: program.directory,
    environment: environmentOf(program),
    timeoutMs: program.timeout ?? sources.timeoutMs,
    stopGraceMs: program.stop_grace,
  };
}

/**
 * Builds a program from the `PROGRAM_FIELDS` of a block, and ignores the block's other fields.
 *
 * @throws CodedError `ERR_HANDLER_SPEC` naming the program
 */
export function namedProgram(
  name: string,
  block: Block,
  sources: SpecSources,
  blockName = name,
): NamedProgram {
  try {
    const program = programSpec(decoded(PROGRAM_FIELDS, block), sources);
    const fields = new Map([...block].filter(([field]) => Object.hasOwn(PROGRAM_FIELDS, field)));
    return { ...program, name, fingerprint: fingerprintOf(fields, program) };
  } catch (error) {
    throw new BlockError('ERR_HANDLER_SPEC', blockName, `Invalid handler '${name}': ${messageOf(error)}`, {
      cause: error,
    });
  }
}

/** Returns an error message unless exactly one of `run` and `command` is set. */
export function programProblem({ run, command }: Program): string | undefined {
  if ((run === undefined) === (command === undefined)) return "give either 'run' or 'command'";
  return (run ?? command?.[0] ?? '').trim() === '' ? "'run' or 'command' is empty" : undefined;
}

function userOf({ user: name }: Program, host: SpecSources['host']): ProgramUser | undefined {
  if (name === undefined) return undefined;
  const user = host.user(name);
  if (user !== undefined) return user;
  throw new CodedError('ERR_HANDLER_SPEC', `user '${name}' does not exist on this system`);
}

function environmentOf({ environment: { inherit, set = new Map() } }: Program): EnvironmentRule {
  const secret = inherit?.find((name) => SECRET_VARIABLES.includes(name));
  if (secret !== undefined) {
    throw new CodedError(
      'ERR_HANDLER_SPEC',
      `environment.inherit lists the variable ${secret}, which contains an agent secret and is never passed to handlers`,
    );
  }
  const bad = [...set.keys()].find((name) => name === '' || name.includes('=') || name.includes('\0'));
  if (bad !== undefined) {
    throw new CodedError('ERR_HANDLER_SPEC', `environment.set: '${bad}' is not a valid variable name`);
  }
  return { inherit, set };
}

export function fingerprintOf(block: Block, { user, timeoutMs }: ProgramSpec): string {
  return JSON.stringify([plain(block), user ?? null, timeoutMs]);
}

/** Converts a block to plain arrays sorted by key, so that equivalent blocks serialize identically. */
function plain(value: unknown): unknown {
  if (!(value instanceof Map)) return value;
  return [...value]
    .map(([key, inner]) => [String(key), plain(inner)] as const)
    .sort(([a], [b]) => Buffer.compare(bytesOfText(a), bytesOfText(b)));
}
