// Decides whether the request of a stored run may be signed again. The request comes from other members, so a compromised
// member could have replaced the request in order to obtain the operator's signature for the replacement.

import { createHash } from 'node:crypto';
import type { JobPlan, JobRequest } from '../../../api/jobs.ts';
import { CodedError } from '../../../base/errors.ts';
import { NAMESPACE, signedMessage } from './message.ts';
import { isValidSignature, parseSignatures } from './sshsig.ts';

/**
 * The number of hexadecimal digits in an approval code. With 128 bits, an attacker cannot forge a request that has the
 * same code.
 */
const APPROVAL_CODE_LENGTH = 32;

/** True if the stored request has a valid signature from one of the keys that made `newSignature`. */
export function isSignedBySameKey({ request, signature = '' }: JobPlan, newSignature: string): boolean {
  try {
    const keys = parseSignatures(newSignature).map(({ key }) => key.blob);
    return parseSignatures(signature).some(
      (old) =>
        keys.some((key) => key.equals(old.key.blob)) &&
        isValidSignature(old, NAMESPACE, signedMessage(request)),
    );
  } catch (error) {
    if (error instanceof CodedError) return false;
    throw error;
  }
}

/** Returns the code with which an operator approves exactly this request. */
export function approvalCode(request: JobRequest): string {
  return createHash('sha256').update(signedMessage(request)).digest('hex').slice(0, APPROVAL_CODE_LENGTH);
}
