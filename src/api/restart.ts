import * as s from './schema.ts';

/** The reply to a restart request. The reply describes the agent's new process. */
export const RESTART_RECORD = s.object({ pid: s.count, version: s.text });
export type RestartRecord = s.Infer<typeof RESTART_RECORD>;

export function scheduledText(handler: string): string {
  return `Restart scheduled: the agent restarts when the run of handler '${handler}' has ended`;
}

/** The refusal of a restart that would take the host out of its cluster. The package fails its upgrade on these first words. */
export function lockoutText({ text, next }: { readonly text: string; readonly next: string }): string {
  return `the new process cannot start safely: ${text}; ${next}`;
}
