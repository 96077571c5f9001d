// Decides whether `join ADDRESS` waits for an admission, and after which refusals. The functions are pure.

import type { Miss } from '../join/probe.ts';

/** How long a person gets to admit this host. */
const MAX_TERMINAL_WAIT_MS = 600_000;

export interface Applicant {
  /** The value of `-timeout`, if it is given. */
  readonly timeoutMs: number | undefined;
  readonly hasTerminal: boolean;
  readonly isService: boolean;
  readonly isClosed: boolean;
  readonly hasLivePeer: boolean;
  /** `replaceable` is a keyring with `-force` or `-new-cluster`. `join` never replaces a key from another source. */
  readonly key: 'none' | 'replaceable' | 'fixed';
}

/** Without a terminal, no one may see the code, so the command waits no longer than it was told to. */
export function waitMsOf({ timeoutMs, hasTerminal }: Applicant): number {
  return timeoutMs ?? (hasTerminal ? MAX_TERMINAL_WAIT_MS : 0);
}

/** The refusals that an admission can overcome. Empty if the command must not wait. */
export function admissibleRefusals(applicant: Applicant): readonly Miss['reason'][] {
  const { isService, isClosed, hasLivePeer, key } = applicant;
  if (waitMsOf(applicant) <= 0 || !isService || hasLivePeer || key === 'fixed') return [];
  // A host that allows a plain cluster waits only for a member that is known to encrypt.
  if (key === 'none' && !isClosed) return ['key'];
  // A member with a label closes the connection, whether or not it has a key.
  return ['key', 'closed', 'label'];
}
