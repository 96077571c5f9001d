import type { JobRequest } from '../../../api/jobs.ts';

/** The SSHSIG namespace. A signature that was made for another purpose, such as a Git commit, is not valid for a job. */
export const NAMESPACE = 'reeve-job';

/**
 * Returns the bytes that an operator signs: one line of JSON with the fields in a fixed order. JSON quotes every string,
 * so two different requests never have the same encoding.
 */
export function signedMessage(request: JobRequest): Buffer {
  const { id, job, args, inputDigest, targets, round, expires } = request;
  // The type annotation causes a compile error if a field is added to the request but not to this list.
  const signed: Required<JobRequest> = { id, job, args, inputDigest, targets, round, expires };
  return Buffer.from(`${JSON.stringify(signed)}\n`);
}
