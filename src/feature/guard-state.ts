import { oneLine } from '../log/log-rate-limit.ts';
import type { GuardStateStore, SavedGuardState } from '../policy/governor-types.ts';
import { parseRecentlySeen } from '../policy/recent-members.ts';
import { parseSavedHosts, savedHosts } from '../policy/saved-instances.ts';
import type { StartupHost } from './host.ts';

type Host = Pick<StartupHost<unknown>, 'clock' | 'log' | 'stores'>;

const REPORT = {
  what: 'state',
  subject: 'the state of guards',
  consequence: 'after a crash, guards would compare the cluster with an outdated member list',
};

/**
 * Stores guard state in `guards/KIND-NAME.json` in the state directory, and never waits for the disk. The times are
 * wall-clock times, because a reboot resets the other clocks.
 */
export class GuardStateFile implements GuardStateStore {
  readonly #host: Host;
  readonly #kind: 'renderer' | 'handler';

  constructor(host: Host, kind: 'renderer' | 'handler') {
    this.#host = host;
    this.#kind = kind;
  }

  restore(name: string): SavedGuardState | undefined {
    const { stores, clock, log } = this.#host;
    const file = this.#fileOf(name);
    const found = stores.files.readJson(file, (json) => parseState(json, clock.wall()));
    if (found === undefined || 'value' in found) return found?.value;
    const text = `${stores.files.pathOf(file)}: ${found.reason}; guards start without the state of the previous run`;
    log.write('WARN', 'agent', oneLine(text));
    return undefined;
  }

  keep(name: string, memory: SavedGuardState | undefined): void {
    if (memory === undefined) return;
    const { stores, clock } = this.#host;
    const { applied, instances, seen, foreign } = memory;
    const json = { at: clock.wall(), applied, seen, foreign, hosts: instances && savedHosts(instances) };
    void stores.files.writeJson(this.#fileOf(name), json, REPORT);
  }

  #fileOf(name: string): string {
    return `guards/${this.#kind}-${encodeURIComponent(name)}.json`;
  }
}

/**
 * Returns undefined if the saved state is invalid. If the clock was set back since the state was saved, the elapsed time
 * is treated as zero.
 */
function parseState(found: unknown, now: number): SavedGuardState | undefined {
  const { at, applied, seen, foreign, hosts } = (found ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof at !== 'number' || !Array.isArray(applied) || !Array.isArray(seen)) return undefined;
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
