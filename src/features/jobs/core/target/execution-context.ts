import type { Millis } from '../../../../base/machine.ts';
import type { TargetParts } from './parts.ts';
import type { RunTable } from './run-table.ts';

/** What an `Execution` needs from its target. */
export interface ExecutionContext {
  readonly parts: TargetParts;
  readonly table: RunTable;
  /** True while the agent is about to restart or stop. No step begins in that time. */
  isPaused(): boolean;
  /** Called when the visible state of the run has changed. */
  onChange(now: Millis, id: string, isNewState: boolean): void;
}
