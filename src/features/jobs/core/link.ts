import type { CodedError } from '../../../base/errors.ts';
import type { Millis } from '../../../base/machine.ts';
import type { JobMessage, JobReply, JobTopic } from './messages.ts';

/** The timeout of one request between a coordinator and a target. */
export const JOB_REQUEST_TIMEOUT_MS = 10_000;

/**
 * Receives the outcome of an operation that a state machine has requested. This callback is called once, and never
 * synchronously.
 */
export type Settled<T> = (now: Millis, outcome: T | CodedError) => void;

/** Sends a request to a member, which may be this member. The errors are those of the direct channel. */
export type SendRequest = <T extends JobTopic>(
  member: string,
  topic: T,
  message: JobMessage<T>,
  settled: Settled<JobReply<T>>,
) => void;

/** True if the error proves that the member has not received the request. */
export function isUndelivered({ code }: CodedError): boolean {
  return [
    'ERR_DIRECT_UNSUPPORTED',
    'ERR_DIRECT_TOPIC',
    'ERR_DIRECT_UNREACHABLE',
    'ERR_DIRECT_LIMIT',
  ].includes(code);
}
