import type { CheckRecord } from '../api/checks.ts';
import { type HandlerRecord, shownHandler } from '../api/handlers.ts';
import type { PublicHandlerStatus, PublicRendererStatus } from '../api/public-status.ts';
import type { RendererRecord } from '../api/renderers.ts';

/**
 * Checks, handlers and renderers as everybody may see them who may list members: how they are, and neither their commands nor
 * what these printed, for there may be a password in both.
 */

export type PublicCheckStatus = Omit<CheckRecord, 'target' | 'last'> & {
  readonly last: Omit<NonNullable<CheckRecord['last']>, 'output'> | null;
};

export function redactChecks(checks: readonly CheckRecord[]): readonly PublicCheckStatus[] {
  return checks.map(({ target: _target, last, ...check }) => {
    if (last === null) return { ...check, last };
    const { output: _output, ...run } = last;
    return { ...check, last: run };
  });
}

export function redactHandlers(handlers: readonly HandlerRecord[]): readonly PublicHandlerStatus[] {
  const names = namesOf(handlers);
  return handlers.map(({ kind, state, queued, runs, failures, dropped, holds, last }, index) => ({
    name: names[index] ?? '',
    kind,
    state,
    queued,
    runs,
    failures,
    dropped,
    holds,
    last:
      last === null || last.state === 'running'
        ? null
        : {
            at: last.started,
            ok: last.state === 'ok',
            ...(last.duration_ms !== undefined && { duration_ms: last.duration_ms }),
          },
  }));
}

/** Their names, but for those of `event_handlers`, which are commands: these go by their program, each by another name. */
function namesOf(handlers: readonly HandlerRecord[]): readonly string[] {
  const names: string[] = [];
  for (const { name, kind } of handlers) {
    const shown = kind === 'script' || kind === 'module' ? shownHandler(name) : name;
    const others = names.filter((other) => other.replace(/ \(\d+\)$/, '') === shown).length;
    names.push(others === 0 ? shown : `${shown} (${others + 1})`);
  }
  return names;
}

export function redactRenderers(renderers: readonly RendererRecord[]): readonly PublicRendererStatus[] {
  return renderers.map((renderer) => {
    const { name, state, target, members, leftOut, holds, heldMs, counters, attempts } = renderer;
    const last = attempts.at(-1);
    return {
      name,
      state,
      target,
      members,
      left_out: leftOut,
      holds: holds.map(({ text }) => text),
      ...(heldMs !== undefined && { held_ms: heldMs }),
      runs: (counters['acted'] ?? 0) + (counters['failed'] ?? 0),
      failures: counters['failed'] ?? 0,
      last:
        last === undefined
          ? null
          : { at: last.at, ok: last.outcome !== 'failed', duration_ms: last.durationMs },
    };
  });
}
