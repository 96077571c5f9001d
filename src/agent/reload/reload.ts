import { isDeepStrictEqual } from 'node:util';
import { RELOAD_DURING_RESTART } from '../../api/reload.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { isWarning, noteText } from '../../base/notes.ts';
import { oneLine } from '../../system/log/log-rate-limit.ts';
import type { AgentLog } from '../../system/log/logging.ts';
import type { Announcer } from '../../system/log/output.ts';
import { runInSlices, type Steps, yieldToEventLoop } from '../../system/time-slices.ts';
import { withinIdle } from '../../system/timers.ts';
import type { AgentConfig, CheckedConfig } from '../config/config.ts';
import { CONFIG_KEYS, type ConfigKey, type ConfigValues, specOf } from '../config/table/table.ts';
import { NO_KEY, openGossipNotes } from '../config/validate/open-gossip.ts';
import { keepsIdentity } from '../restart/messages.ts';
import type { RunningAgent } from '../running.ts';
import type { ReloadOutcome } from './requests.ts';

/** How long a reload waits for the disk to deliver the configuration, and again the templates. Signals wait for the reload. */
const MAX_READ_MS = 10_000;

const KEY_SOURCES = new Set<ConfigKey>(['encrypt_key', 'encrypt_key_file', 'keyring_file']);

export interface ReloadPlan {
  readonly applied: readonly ConfigKey[];
  readonly needsRestart: readonly ConfigKey[];
  readonly unchanged: readonly ConfigKey[];
}

/**
 * Compares a new configuration with the configuration in effect. Reloadable keys are compared with the last applied
 * configuration (`before`). All other keys are always compared with the startup configuration.
 */
export async function planReload(
  started: ConfigValues,
  before: ConfigValues,
  after: ConfigValues,
): Promise<ReloadPlan> {
  const isReloadable = (key: ConfigKey): boolean => specOf(key).reloadable === true;
  const changed: ConfigKey[] = [];
  for (const key of CONFIG_KEYS) {
    const inForce = (isReloadable(key) ? before : started)[key];
    if (!(await runInSlices(isSameValue(inForce, after[key])))) changed.push(key);
  }
  return {
    applied: changed.filter(isReloadable),
    needsRestart: changed.filter((key) => !isReloadable(key)),
    unchanged: CONFIG_KEYS.filter((key) => !changed.includes(key)),
  };
}

/** The values to compare `next` with. A `node_name` that only pins the name in use is no change. */
export function startedValues({ values, nodeName }: AgentConfig, next: AgentConfig): ConfigValues {
  return next.values.node_name === nodeName ? { ...values, node_name: nodeName } : values;
}

/** Tests whether two values are equal. Maps are compared entry by entry, because they may hold thousands of handlers. */
function* isSameValue(a: unknown, b: unknown): Steps<boolean> {
  if (!(a instanceof Map && b instanceof Map)) return isDeepStrictEqual(a, b);
  if (a.size !== b.size) return false;
  for (const [name, value] of a) {
    if (!isDeepStrictEqual(value, b.get(name))) return false;
    yield;
  }
  return true;
}

/**
 * Finds the secret files that have the same path as at startup but different content. Returns their configuration keys.
 */
function changedSecrets(started: AgentConfig, after: AgentConfig): readonly ConfigKey[] {
  const { values } = after;
  const keys: ConfigKey[] = [];
  if (values.rpc_auth_file !== '' && started.rpcAuth !== after.rpcAuth) keys.push('rpc_auth_file');
  const listeners = [
    [started.http, after.http],
    [started.consul, after.consul],
  ] as const;
  if (listeners.some(([a, b]) => a !== undefined && b !== undefined && a.token !== b.token && b.token !== ''))
    keys.push('http_token_file');
  if (values.encrypt_key_file !== '' && !isDeepStrictEqual(started.encryptKey, after.encryptKey)) {
    keys.push('encrypt_key_file');
  }
  return keys;
}

export interface Candidate extends CheckedConfig {
  /** Called when the configuration has passed all checks. */
  readonly onAccepted?: () => void;
  /** True if a restart would refuse the configuration's gossip key, so that the reload must not advise one for it. */
  readonly locksOut?: boolean;
}

export interface ReloadOptions {
  readonly agent: Pick<RunningAgent, 'config' | 'check' | 'apply'>;
  readonly started: AgentConfig;
  readonly log: Pick<AgentLog, 'write'>;
  readonly ui: Announcer;
  readonly load: () => Promise<Candidate>;
}

/** Applies a changed configuration completely or not at all (agent.md 10.3). Never rejects; errors are logged and returned. */
export async function reload({ agent, started, log, ui, load }: ReloadOptions): Promise<ReloadOutcome> {
  ui.heading('Reloading configuration...');
  let checked: Candidate;
  try {
    checked = await inTime(load());
    await yieldToEventLoop();
    await inTime(agent.check(checked.config));
  } catch (error) {
    ui.error(messageOf(error));
    ui.error('Failed to reload configs');
    log.write('ERR', 'agent', `Failed to reload configs, nothing changed: ${oneLine(messageOf(error))}`);
    const reason = messageOf(error).trim();
    const outcome = reason === RELOAD_DURING_RESTART ? '' : '\nThe agent keeps its previous configuration.';
    return new CodedError('ERR_RELOAD', reason + outcome);
  }
  checked.onAccepted?.();
  // A plain cluster may be a deliberate choice, and the same warning at every reload would bury the others.
  const known = openGossipNotes(agent.config)
    .filter((note) => isWarning(note, NO_KEY))
    .map(noteText);
  const warnings = checked.notes.map(noteText).filter((text) => !known.includes(text));
  for (const text of warnings) ui.heading(text);
  const { config } = checked;
  const plan = await planReload(startedValues(started, config), agent.config.values, config.values);
  const pending = new Set([...plan.needsRestart, ...changedSecrets(started, config)]);
  const needsRestart = [...(checked.locksOut ? pending.difference(KEY_SOURCES) : pending)];
  let outcome: ReloadOutcome = {
    applied: plan.applied,
    needs_restart: needsRestart,
    ...(needsRestart.length > 0 && !keepsIdentity(started, config) && { needs_stop: true }),
    warnings,
  };
  try {
    const notes = await agent.apply(config, needsRestart);
    for (const note of notes) log.write('INFO', 'agent', oneLine(note));
    if (notes.length > 0) outcome = { ...outcome, notes };
  } catch (error) {
    ui.error(`Failed to update tags: ${messageOf(error)}`);
    outcome = new CodedError(
      'ERR_RELOAD',
      `Failed to update tags: ${messageOf(error)}\nThe other keys are in effect. Reload again.`,
    );
  }
  logReload(plan, needsRestart, log);
  return outcome;
}

async function inTime<T>(step: Promise<T>): Promise<T> {
  const result = await withinIdle(MAX_READ_MS, Promise.all([step]));
  if (result !== undefined) return result[0];
  throw new CodedError(
    'ERR_RELOAD',
    `The configuration could not be read within ${MAX_READ_MS / 1_000}s. Check the disk, and then reload again.`,
  );
}

function logReload(plan: ReloadPlan, needsRestart: readonly ConfigKey[], log: Pick<AgentLog, 'write'>): void {
  const applied = plan.applied.length === 0 ? 'nothing' : plan.applied.join(', ');
  log.write('INFO', 'agent', `reloaded: ${applied} (${plan.unchanged.length} keys unchanged)`);
  log.write('DEBUG', 'agent', `unchanged by the reload: ${plan.unchanged.join(', ')}`);
  if (needsRestart.length > 0) {
    log.write(
      'WARN',
      'agent',
      `these configuration keys changed and require a restart: ${needsRestart.join(', ')}`,
    );
  }
}
