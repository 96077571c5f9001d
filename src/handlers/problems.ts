import { ALL_FAILING_STEP, type HandlerRecord, SETTLING_STEP, shownHandler } from '../api/handlers.ts';
import type { HealthProblem } from '../api/health.ts';

/** Reports each handler that is blocked by a guard, and each handler whose last run failed. */
export function handlerProblems(handlers: readonly HandlerRecord[]): readonly HealthProblem[] {
  return handlers.flatMap(({ name, kind, holds, last, warnings = [] }): HealthProblem[] => {
    const common = { what: 'handler', severity: 'warning' } as const;
    // Scripts and modules from `event_handlers` have no name, so the command is shown instead.
    const isNamed = kind !== 'script' && kind !== 'module';
    const who = `handler '${isNamed ? name : shownHandler(name)}'`;
    const [hold] = holds;
    if (hold !== undefined) {
      const next = hold.startsWith('settle:')
        ? SETTLING_STEP
        : "see 'reeve handlers', then approve the held change";
      return [{ ...common, text: `${who} is held: ${hold}`, next }];
    }
    if (last?.state !== 'failed') {
      return warnings.map((text) => ({ ...common, text: `${who}: ${text}`, next: ALL_FAILING_STEP }));
    }
    const next = isNamed ? `see 'reeve handlers log ${name}'` : "see 'reeve handlers'";
    return [{ ...common, text: `the last run of ${who} failed`, next }];
  });
}
