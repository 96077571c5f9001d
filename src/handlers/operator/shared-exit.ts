// The error line that `share_output` adds to the replies that other members get.

import { publicExit, type RunRecord } from '../../api/handlers.ts';
import { bytesOfText } from '../../base/bytes.ts';
import { type Handler, hasQueue } from '../handler.ts';
import { withErrorLine } from '../user-events/delivery.ts';

/** For a run that has failed on a user event. */
export function sharedExit(
  handler: Handler | undefined,
  { exit, stdout = '', stderr = '' }: Pick<RunRecord, 'exit' | 'stdout' | 'stderr'>,
): Pick<RunRecord, 'shared_exit'> {
  if (handler === undefined || !hasQueue(handler) || !handler.spec.shareOutput) return {};
  const printed = { errors: bytesOfText(stderr), output: bytesOfText(stdout) };
  return { shared_exit: withErrorLine(publicExit(exit) ?? 'failed', printed, handler.spec.name) };
}

/** A test's output stays private, because no member has sent its event. */
export function withSharedExit(handler: Handler | undefined, run: RunRecord): RunRecord {
  const isShared = run.state === 'failed' && run.cause !== 'test' && run.event.startsWith('user-event:');
  return isShared ? { ...run, ...sharedExit(handler, run) } : run;
}
