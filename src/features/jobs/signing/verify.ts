import { type JobRequest, MAX_SIGNATURE_LIFETIME_MS } from '../../../api/jobs.ts';
import { formatDuration } from '../../../base/duration.ts';
import { CodedError } from '../../../base/errors.ts';
import { type AllowedSigners, restrictionOf } from './allowed-signers.ts';
import { NAMESPACE, signedMessage } from './message.ts';
import { readSignersFile } from './signers-file.ts';
import { ED25519, fingerprint, type PublicKey } from './ssh-key.ts';
import { isValidSignature, parseSignatures, type Signature } from './sshsig.ts';

/**
 * How far a target's clock may be behind the signer's clock. Without this tolerance, a target whose clock is behind
 * would refuse a request that has the maximum lifetime.
 */
const MAX_CLOCK_LAG_MS = 5 * 60_000;

export type Verdict = { readonly signer: string } | { readonly refusal: string };

/**
 * Decides whether an allowed signer has signed the request, and whether the request is still valid. The signers file is
 * read for every request, so removing a key takes effect immediately. The caller must also check that this host is a
 * target, that the input matches its digest, and that the run is not a replay.
 */
export async function verifyRequest(
  request: JobRequest,
  signature: string | undefined,
  signersPath: string,
  now: Date,
): Promise<Verdict> {
  if (signature === undefined || signature === '') {
    return { refusal: 'the job requires a signature, and the request has none; sign with -key or ssh-agent' };
  }
  try {
    const signatures = parseSignatures(signature);
    const message = signedMessage(request);
    const invalid = signatures.find((each) => !isValidSignature(each, NAMESPACE, message));
    const refusal = invalid === undefined ? expiryProblem(request, now) : signatureProblem(invalid);
    if (refusal !== undefined) return { refusal };
    const keys = signatures.map(({ key }) => key);
    return authorize(keys, readSignersFile(signersPath), signersPath, now);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const isFileError = error.code === 'ERR_SIGNERS_FILE';
    return { refusal: isFileError ? error.message : `the signature is malformed: ${error.message}` };
  }
}

function signatureProblem({ key, namespace }: Signature): string {
  if (key.type !== ED25519) {
    return `the signature was made with a key of type ${key.type}; sign with an ${ED25519} key`;
  }
  if (namespace !== NAMESPACE) return `the signature is not for a job: its namespace is not "${NAMESPACE}"`;
  return 'the signature does not match the request: the request or the signature was altered after signing';
}

function expiryProblem({ expires }: JobRequest, now: Date): string | undefined {
  const remainingMs = Date.parse(expires) - now.getTime();
  if (Number.isNaN(remainingMs)) return 'the signed request has an invalid expiry time';
  const clock = `this host's time is ${now.toISOString()}`;
  if (remainingMs < 0) {
    return `the signed request expired at ${expires} (${clock}); sign it again with 'reeve job resume'`;
  }
  if (remainingMs > MAX_SIGNATURE_LIFETIME_MS + MAX_CLOCK_LAG_MS) {
    const limit = formatDuration(MAX_SIGNATURE_LIFETIME_MS);
    return `the signed request is valid until ${expires}, which is more than ${limit} from now (${clock}); choose an earlier expiry, or correct the clock`;
  }
  return undefined;
}

/** Finds the first line of the file that allows one of the keys. */
function authorize(keys: readonly PublicKey[], file: AllowedSigners, path: string, now: Date): Verdict {
  const refusals: string[] = [];
  const refuse = (key: PublicKey, line: number, reason: string): void => {
    refusals.push(`the key ${fingerprint(key)} is not accepted: ${path}:${line}: ${reason}`);
  };
  for (const signer of file.signers) {
    if (!keys.some(({ blob }) => blob.equals(signer.key.blob))) continue;
    const restriction = restrictionOf(signer, now);
    if (restriction === undefined) return { signer: signer.principals };
    refuse(signer.key, signer.line, restriction);
  }
  for (const key of keys) {
    const base64 = key.blob.toString('base64');
    const invalid = file.invalid.find(({ text }) => text.includes(base64));
    if (invalid !== undefined) refuse(key, invalid.line, invalid.problem);
  }
  return { refusal: refusals[0] ?? unlistedKeys(keys, file, path) };
}

function unlistedKeys(keys: readonly PublicKey[], { invalid }: AllowedSigners, path: string): string {
  const subject =
    keys.length === 1
      ? `the signing key ${keys.map(fingerprint).join()} is not`
      : `none of the ${keys.length} signing keys is`;
  const ignored =
    invalid[0] === undefined ? '' : ` (line ${invalid[0].line} is ignored: ${invalid[0].problem})`;
  return `${subject} listed in ${path}${ignored}; sign with a listed key, or add the key to the file`;
}
