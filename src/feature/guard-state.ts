import { dirname, join } from 'node:path';
import { messageOf } from '../base/errors.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import type { GuardStateStore, SavedGuardState } from '../policy/governor-types.ts';
import { parseRecentlySeen } from '../policy/recent-members.ts';
import { parseSavedHosts, savedHosts } from '../policy/saved-instances.ts';
import { makePrivateDirectorySync } from '../system/files.ts';
import { StateFile } from '../system/state-file.ts';
import type { FeatureHost } from './host.ts';

type Host = Pick<FeatureHost<{ readonly values: { readonly state_dir: string } }>, 'now' | 'log' | 'config'>;

/** Stores guard state in `guards/KIND-NAME.json` in the state directory. Errors are logged once and are not fatal. */
export class GuardStateFile implements GuardStateStore {
  readonly #host: Host;
  readonly #kind: 'renderer' | 'handler';
  #warned = false;

  constructor(host: Host, kind: 'renderer' | 'handler') {
    this.#host = host;
    this.#kind = kind;
  }

  restore(name: string): SavedGuardState | undefined {
    const path = this.#path(name);
    if (path === undefined) return undefined;
    try {
      const found = this.#file(path).read();
      return found && parseState(found.values[0], this.#now());
    } catch (error) {
      this.#warn(path, error);
      return undefined;
    }
  }

  keep(name: string, memory: SavedGuardState | undefined): void {
    const path = this.#path(name);
    if (path === undefined || memory === undefined) return;
    const { applied, instances, seen, foreign } = memory;
    const at = this.#now();
    try {
      makePrivateDirectorySync(dirname(path));
      this.#file(path).write(() => [
        { at, applied, seen, foreign, hosts: instances && savedHosts(instances) },
      ]);
      this.#warned = false;
    } catch (error) {
      this.#warn(path, error);
    }
  }

  #file(path: string): StateFile {
    return new StateFile(path, (text) => this.#host.log.write('WARN', 'agent', oneLine(text)));
  }

  #path(name: string): string | undefined {
    const { state_dir: directory } = this.#host.config().values;
    if (directory === '') return undefined;
    return join(directory, 'guards', `${this.#kind}-${encodeURIComponent(name)}.json`);
  }

  /** Returns the wall-clock time. Other clocks are unsuitable, because a restart resets those clocks. */
  #now(): number {
    return this.#host.now().getTime();
  }

  #warn(path: string, error: unknown): void {
    if (this.#warned) return;
    this.#warned = true;
    const next = 'guards start without the state of the previous run';
    this.#host.log.write('WARN', 'agent', oneLine(`${path}: ${messageOf(error)}; ${next}`));
  }
}

/**
 * Parses saved guard state, and throws if it is invalid. If the clock was set back since the state was saved, the
 * elapsed time is treated as zero.
 */
function parseState(found: unknown, now: number): SavedGuardState {
  const { at, applied, seen, foreign, hosts } = (found ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof at !== 'number' || !Array.isArray(applied) || !Array.isArray(seen))
    throw new Error('not a valid guard state file');
  const agoMs = Math.max(0, now - at);
  return {
    agoMs,
    ...foreignOf(foreign),
    ...(Array.isArray(hosts) && { instances: parseSavedHosts(hosts) }),
    applied: applied.filter((name) => typeof name === 'string'),
    seen: parseRecentlySeen(seen, agoMs),
  };
}

function foreignOf(found: unknown): Pick<SavedGuardState, 'foreign'> {
  const { target, lines } = (found ?? {}) as Readonly<Record<string, unknown>>;
  return typeof target === 'string' && typeof lines === 'number' ? { foreign: { target, lines } } : {};
}
