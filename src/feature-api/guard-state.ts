import { LEFT_OUT } from '../api/renderers.ts';
import * as s from '../api/schema.ts';
import { oneLine } from '../system/log/log-rate-limit.ts';
import { nodeOf } from '../view-policy/entries.ts';
import { type Span, spanOf } from '../view-policy/presence.ts';
import type { GuardStateStore, SavedGuardState } from '../view-policy/types.ts';
import type { StartupHost } from './feature-host.ts';
import { entriesOfHost, nameOnlyEntry, SAVED_HOST, savedHosts } from './saved-entries.ts';

type Host = Pick<StartupHost<unknown>, 'clock' | 'log' | 'stores'>;

const REPORT = {
  what: 'state',
  subject: 'the state of guards',
  consequence: 'after a crash, guards would compare the cluster with an outdated member list',
};

const SAVED_STATE = s.object({
  at: s.number,
  applied: s.validItems(s.text),
  seen: s.list(s.unknown),
  live: s.or(s.list(s.unknown), undefined),
  foreign: s.or(
    s.object({
      target: s.text,
      lines: s.number,
      sides: s.optional(s.texts),
      idle: s.optional(s.list(LEFT_OUT)),
      names: s.optional(s.object({ all: s.texts, unmarked: s.texts, written: s.optional(s.texts) })),
      adoption: s.optional(
        s.object({
          matched: s.texts,
          written: s.optional(s.texts),
          discarded: s.optional(s.object({ at: s.number, lines: s.number, fix: s.text, options: s.text })),
        }),
      ),
    }),
    undefined,
  ),
  hosts: s.or(s.validItems(SAVED_HOST), []),
  ephemeral: s.or(s.validItems(s.text), undefined),
});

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
    void stores.files.writeJson(this.#fileOf(name), stateJson(memory, clock.wall()), REPORT);
  }

  #fileOf(name: string): string {
    return `guards/${this.#kind}-${encodeURIComponent(name)}.json`;
  }
}

export function stateJson(
  { entries, alive, live, foreign, ephemeral = [] }: SavedGuardState,
  at: number,
): Record<string, unknown> {
  const applied = [...new Set(entries.map(nodeOf))];
  return {
    at,
    applied,
    seen: alive.map(spanJson),
    live: live.map(spanJson),
    foreign,
    hosts: savedHosts(entries),
    ...(ephemeral.length > 0 && { ephemeral }),
  };
}

function spanJson({ name, endedAt, place, from, until, node, service }: Span): readonly unknown[] {
  const ageMs = Math.round(-endedAt);
  return service === ''
    ? [name, ageMs, place, from, until]
    : [name, ageMs, place, from, until, node, service];
}

/** Skips a malformed span. Stored spans that have only the first three values all overlap. */
function parseSpan(found: unknown): readonly Span[] {
  const [name, agoMs, place = '', from = 0, until = 1, node = name, service = ''] = Array.isArray(found)
    ? found
    : [];
  const isValid =
    [name, place, node, service].every((value) => typeof value === 'string') &&
    [agoMs, from, until].every(Number.isFinite);
  return isValid ? [{ name, node, service, place, from, until, endedAt: -agoMs }] : [];
}

/**
 * Returns undefined if the saved state is invalid. If the clock was set back since the state was saved, the elapsed time
 * is treated as zero.
 */
export function parseState(found: unknown, now: number): SavedGuardState | undefined {
  const saved = s.parse(SAVED_STATE, found);
  if (saved === undefined) return undefined;
  const { at, applied, seen, live, foreign, hosts, ephemeral } = saved;
  const known = hosts.flatMap(entriesOfHost);
  const nodes = new Set(known.map(nodeOf));
  const entries = [...known, ...applied.filter((name) => !nodes.has(name)).map(nameOnlyEntry)];
  return {
    agoMs: Math.max(0, now - at),
    ...(foreign && { foreign }),
    ...(ephemeral && { ephemeral }),
    entries,
    alive: seen.flatMap(parseSpan),
    live: live?.flatMap(parseSpan) ?? entries.map((entry) => spanOf({ entry, from: 0 }, 1, 0)),
  };
}
