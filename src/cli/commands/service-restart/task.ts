// What `reeve restart -service` and its worker exchange.

import { RELAY_DIRECTORY } from '../../../system/systemd/service-restart.ts';

/** Makes `reeve restart -service` act as the worker. The value is the ID of the task. */
export const TASK_VARIABLE = 'REEVE_RESTART_TASK';

/** A file as it was before a change. `base64` is absent if the file did not exist. */
export interface EarlierFile {
  readonly path: string;
  readonly base64?: string | undefined;
  readonly mode: number;
}

export interface Task {
  /** The files to restore if the unit does not start, in addition to the drop-ins. */
  readonly undo?: readonly EarlierFile[];
  /** The drop-in to apply. The failed restart of another operator may remove it while this task waits for its turn. */
  readonly dropIn?: string | undefined;
}

export interface TaskResult {
  readonly isDone: boolean;
  readonly text: string;
}

export function taskPath(id: string, kind: 'task' | 'result'): string {
  return `${RELAY_DIRECTORY}/${id}.${kind}`;
}
