// Loads the configuration with which an agent starts, and keeps the service's copy of it up to date.

import { CodedError } from '../../base/errors.ts';
import { warning } from '../../base/notes.ts';
import { readBootId } from '../../features/jobs/target/host-identity.ts';
import { SYSTEM_CLOCK } from '../../runtime/platform.ts';
import { oneLine } from '../../system/log/log-rate-limit.ts';
import { repeat, within } from '../../system/platform/clock.ts';
import type { Stores } from '../../system/platform/stores.ts';
import type { CheckedConfig } from '../config/config.ts';
import { type LoadedConfig, loadConfig, peekConfig, peekStateDirectory } from '../config/load.ts';
import { configPaths, type GivenFlag } from '../config/read/flags.ts';
import { moduleSyntaxErrors } from '../config/validate/module-syntax.ts';
import type { ProcessHost } from '../process-host.ts';
import { ConfigCopy, type CopyPlace, usableCopy } from '../reload/config-copy.ts';
import { ConfigDrift } from '../reload/config-drift.ts';

const COMPARE_MS = 60_000;
/** How long a reload or a stop waits for the comparison. */
const MAX_COMPARE_MS = 5_000;

type Host = Pick<ProcessHost, 'env' | 'host' | 'manager' | 'isSerf' | 'processes'>;

export interface StartConfiguration extends CheckedConfig {
  readonly drift: ConfigDrift;
  /** Updates the copy now, and once a minute. Returns undefined unless the agent is a service with a state directory. */
  keepCopy(stores: Stores, until: AbortSignal): KeptCopy | undefined;
}

export type KeptCopy = Pick<ConfigCopy, 'update' | 'stop'>;

/** @throws CodedError if the configuration is invalid, and no copy can replace it */
export async function loadAtStart(
  flags: readonly GivenFlag[],
  processHost: Host,
  bootId = readBootId(),
): Promise<StartConfiguration> {
  const { env, host, manager, isSerf, processes } = processHost;
  const place = { paths: configPaths(flags), bootId };
  const load = () => loadConfig(flags, env, host);
  const peek = () => peekConfig(flags, env, host);
  const isService = manager !== undefined && isSerf !== true;
  // `reeve restart` must fail instead, which keeps the old agent.
  const mayUseCopy = isService && processes?.predecessor === undefined;
  const loaded = await (mayUseCopy ? loadFilesOrCopy(flags, processHost, place) : load());
  const drift = new ConfigDrift(loaded, { clock: SYSTEM_CLOCK, paths: place.paths, load, peek });
  // One broken handler must not leave the host without its agent.
  const broken = await moduleSyntaxErrors(loaded.config);
  return {
    config: loaded.config,
    notes: [...loaded.notes, ...broken.map(({ message }) => warning('broken-program', message))],
    drift,
    keepCopy(stores, until) {
      if (!isService || !stores.hasDirectory) return undefined;
      const copy = new ConfigCopy(drift, stores.files, place);
      void copy.update();
      repeat(SYSTEM_CLOCK, COMPARE_MS, () => void copy.update(), until);
      return {
        update: () => within(SYSTEM_CLOCK, MAX_COMPARE_MS, copy.update()),
        stop: () => within(SYSTEM_CLOCK, MAX_COMPARE_MS, copy.stop()),
      };
    },
  };
}

async function loadFilesOrCopy(
  flags: readonly GivenFlag[],
  { env, host }: Host,
  place: CopyPlace,
): Promise<LoadedConfig> {
  const loadCopy = async (stateDirectory: string, errorOf: () => Promise<CodedError | undefined>) => {
    const files = usableCopy(stateDirectory, place);
    const error = files && (await errorOf());
    const loaded = error && (await loadConfig(flags, env, host, files).catch(() => undefined));
    return loaded && { ...loaded, notes: [...loaded.notes, copyWarning(error)] };
  };
  try {
    const loaded = await loadConfig(flags, env, host);
    return (await loadCopy(loaded.config.values.state_dir, () => laterError(loaded))) ?? loaded;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const copied = await loadCopy(await peekStateDirectory(flags, env, host), async () => error);
    if (copied === undefined) throw error;
    return copied;
  }
}

/** Returns the error with which the start would fail although the configuration has loaded. */
async function laterError({ config }: LoadedConfig): Promise<CodedError | undefined> {
  const { startErrors } = await import('../inspect/start-errors.ts');
  return startErrors(config)[0]?.error;
}

function copyWarning({ message }: CodedError) {
  return warning(
    'config-copy',
    `the configuration on disk is invalid, so the agent starts with the one that it last loaded: ${oneLine(message.trim())}.`,
    "Fix the errors that 'reeve config check' lists, and run 'reeve reload'.",
  );
}
