import { accessSync, constants } from 'node:fs';
import { userInfo } from 'node:os';
import { tryOr } from '../../base/try-or.ts';
import type { Environment } from '../programs/run-program.ts';
import type { EnvironmentRule, ProgramUser } from './spec.ts';

/** Environment variables that may contain the agent's keys or tokens. Handlers never inherit these variables. */
export const SECRET_VARIABLES: readonly string[] = [
  'SERF_RPC_AUTH',
  'REEVE_RPC_AUTH',
  'SERF_ENCRYPT',
  'REEVE_ENCRYPT',
  'SERF_ENCRYPT_KEY',
  'REEVE_ENCRYPT_KEY',
  'REEVE_JOIN_TOKEN',
  'REEVE_JOIN_TOKEN_FILE',
];

export const STALE_VARIABLE = 'REEVE_EVENT_STALE';
export const CATCH_UP_VARIABLE = 'REEVE_EVENT_CATCH_UP';
export const REPLAYED_VARIABLE = 'REEVE_EVENT_REPLAYED';
/** These variables are never inherited, because an inherited value would mark every event. */
const EVENT_FLAGS = [STALE_VARIABLE, CATCH_UP_VARIABLE, REPLAYED_VARIABLE];

/** The local node, as currently listed in the member table. */
export interface ProgramSelf {
  readonly name: string;
  readonly tags: ReadonlyMap<string, string>;
}

export interface EnvironmentSource {
  /** The agent's own environment. */
  readonly inherited: Environment;
  readonly self: ProgramSelf;
}

export type ProgramEnvironment = Readonly<Record<string, string>>;

export interface ProgramVariables {
  readonly rule: EnvironmentRule;
  readonly user: ProgramUser | undefined;
  /**
   * Environment variables that describe what triggered the run. These variables override other variables of
   * the same name.
   */
  readonly about: Iterable<readonly [name: string, value: string]>;
}

/**
 * Builds the environment of a named handler from four sources. From lowest to highest precedence, the sources are:
 * (1) the inherited variables, (2) the home directory and name of the handler's user, (3) the configured variables, (4)
 * Serf's variables.
 */
export function programEnvironment(
  { inherited, self }: EnvironmentSource,
  { rule, user, about }: ProgramVariables,
): ProgramEnvironment {
  const variables: Record<string, string> = {};
  for (const [name, value] of Object.entries(inherited)) {
    if (value === undefined || EVENT_FLAGS.includes(name) || SECRET_VARIABLES.includes(name)) continue;
    if (rule.inherit?.includes(name) ?? true) variables[name] = value;
  }
  if (user !== undefined) Object.assign(variables, { HOME: user.home, USER: user.name, LOGNAME: user.name });
  for (const [name, value] of [...rule.set, ...selfVariables(self), ...about])
    variables[name] = passable(value);
  return variables;
}

/**
 * Builds the environment of a job, which always has HOME, USER and LOGNAME. If no other source sets one of these
 * variables, it describes the agent's user.
 */
export function jobEnvironment(source: EnvironmentSource, variables: ProgramVariables): ProgramEnvironment {
  const environment = { ...programEnvironment(source, variables) };
  const missing = (['HOME', 'USER', 'LOGNAME'] as const).filter(
    (name) => !environment[name] && !variables.rule.set.has(name),
  );
  if (missing.length === 0) return environment;
  // A container may run with a user ID that has no account.
  const account = tryOr(() => userInfo(), undefined);
  const user = variables.user?.name ?? account?.username ?? String(process.getuid?.());
  const home = (variables.user?.home ?? account?.homedir) || '/';
  for (const name of missing) environment[name] = name === 'HOME' ? home : user;
  return environment;
}

/** Adds the variables that cron sets, and that systemd omits for a unit without `User=`. Programs such as git need them. */
export function addLoginVariables(env: NodeJS.ProcessEnv): void {
  if (env['INVOCATION_ID'] === undefined || env['HOME'] !== undefined) return;
  try {
    const { homedir, username } = userInfo();
    accessSync(homedir, constants.R_OK);
    env['HOME'] = homedir;
    env['LOGNAME'] ??= username;
    env['USER'] ??= username;
  } catch {
    // The user has no account, or the sandbox hides the home directory.
  }
}

/** The variables that Serf sets to describe this node. */
export function* selfVariables(self: ProgramSelf): Generator<readonly [string, string]> {
  yield ['SERF_SELF_NAME', self.name];
  yield ['SERF_SELF_ROLE', self.tags.get('role') ?? ''];
  for (const [tag, value] of self.tags) yield [`SERF_TAG_${tagVariable(tag)}`, value];
}

/**
 * Converts a tag name for use in an environment variable name. Each code point is upper-cased separately, as in Go, and
 * everything outside `A-Z0-9_` becomes `_`. A code point is not upper-cased if the result would be several code points.
 * For example, `straße` becomes `STRA_E`, not `STRASSE`.
 */
function tagVariable(tag: string): string {
  let out = '';
  for (const point of tag) {
    const upper = point.toUpperCase();
    const character = [...upper].length === 1 ? upper : point;
    out += /^[A-Z0-9_]$/.test(character) ? character : '_';
  }
  return out;
}

/**
 * Makes a string valid as an environment value. Such a value cannot contain NUL, and a NUL in a peer's tag must not
 * prevent the handler from running.
 */
function passable(value: string): string {
  return value.replaceAll('\0', '\ufffd');
}
