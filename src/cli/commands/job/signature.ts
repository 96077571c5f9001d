// The flags that control the signature of a request. `job run` and `job resume` share these flags.

import {
  type JobCandidate,
  type JobPlan,
  type JobRequest,
  type KeyProbe,
  MAX_SIGNATURE_LIFETIME_MS,
  probeRequest,
} from '../../../api/jobs.ts';
import { formatDuration } from '../../../base/duration.ts';
import { messageOf } from '../../../base/errors.ts';
import { escapeLineForTerminal } from '../../../base/terminal-escape.ts';
import { type CommandContext, failure, usageError } from '../../command.ts';
import { positiveDuration } from '../../duration-flag.ts';
import type { FlagTable, FlagValues } from '../../flags.ts';
import { nodeList } from './node-list.ts';

const DEFAULT_VALIDITY_MS = 3_600_000;

export const SIGNING_FLAGS = {
  key: {
    type: 'string',
    group: 'Signed jobs:',
    value: 'file',
    offer: 'files',
    ifEmpty: 'The value of -key is empty; give the path of an SSH key or omit the flag',
    describe:
      'Sign the request with this SSH Ed25519 key. By default, the Ed25519 keys in ssh-agent are used if a target requires a signature.',
  },
  expires: {
    type: 'string',
    group: 'Signed jobs:',
    value: 'duration',
    ifEmpty: 'The value of -expires is empty; give a duration or omit the flag',
    describe:
      'How long the signature is valid. The job must start on every target within this time, so choose a duration that covers the whole run. Default: 1h. Maximum: 24h.',
  },
} as const satisfies FlagTable;

type SigningFlags = FlagValues<typeof SIGNING_FLAGS>;

/** Returns the time in milliseconds for which a new signature is valid. */
export function validityOf({ expires }: SigningFlags): number {
  const ms = expires === '' ? DEFAULT_VALIDITY_MS : positiveDuration('expires', expires);
  if (ms <= MAX_SIGNATURE_LIFETIME_MS) return ms;
  throw usageError(
    `-expires must be at most ${formatDuration(MAX_SIGNATURE_LIFETIME_MS)}, because targets refuse a signature that is valid for longer. If the run takes longer, continue it with 'job resume'.`,
  );
}

/** Signs a new request if the operator has given -key, or if a target requires a signature. */
export async function signIfNeeded(
  request: JobRequest,
  targets: readonly JobCandidate[],
  flags: SigningFlags,
  context: CommandContext,
): Promise<string | undefined> {
  if (flags.key !== '') return sign(request, flags, context);
  const requiring = targets.filter(({ signed }) => signed).map(({ node }) => node);
  if (requiring.length === 0) return undefined;
  return sign(request, flags, context).catch((error: unknown) => {
    throw failure(
      `Nothing was started. The job requires a signature on ${nodeList(requiring)}, so an unsigned request would be refused.\n${messageOf(error)}`,
      error,
    );
  });
}

/** Signs with -key for a dry run, and returns a `KEY_PROBE` as JSON. */
export async function keyProbe(job: string, flags: SigningFlags, context: CommandContext): Promise<string> {
  const expires = new Date(Date.now() + validityOf(flags)).toISOString();
  const signature = await sign(probeRequest(job, expires), flags, context);
  return JSON.stringify({ expires, signature } satisfies KeyProbe);
}

async function sign(request: JobRequest, { key }: SigningFlags, { env }: CommandContext): Promise<string> {
  const { signRequest } = await import('../../../features/jobs/signing/sign.ts');
  return signRequest(request, { key: key || undefined, env });
}

/**
 * Signs `request`, which is the stored request with a new round or expiry. The stored request may come from a
 * compromised member. The new signature is therefore returned only if the same key also signed the stored request, or
 * if the operator has approved the stored request.
 */
export async function signAgain(
  stored: JobPlan,
  request: JobRequest,
  flags: SigningFlags & { readonly approve: string },
  context: CommandContext,
): Promise<string> {
  const { approvalCode, isSignedBySameKey } = await import('../../../features/jobs/signing/renewal.ts');
  const signature = await sign(request, flags, context);
  const code = approvalCode(stored.request);
  if (flags.approve === code || isSignedBySameKey(stored, signature)) return signature;
  const { job, args, targets, inputDigest } = stored.request;
  const fields = {
    Job: job,
    Arguments: args,
    Targets: targets,
    Round: request.round,
    'SHA-256 of the input': inputDigest,
  };
  throw failure(
    [
      'The run was not resumed. Your key did not sign the stored request, so a compromised member could have altered the request:',
      ...Object.entries(fields).map(
        ([name, value]) => `  ${name}: ${escapeLineForTerminal(JSON.stringify(value))}`,
      ),
      `If you want to sign this request, repeat the command with -approve=${code}`,
    ].join('\n'),
  );
}
