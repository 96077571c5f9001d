import { listed } from '../base/format.ts';

/** With fewer voters, the majority needs every voter, so waiting would never allow a reboot. */
export const MIN_PROTECTED_VOTERS = 3;

/** Describes how a reboot of the member would cost the duty its majority. Returns undefined if it would not. */
export function lostMajority(
  node: string,
  { name, voters }: { readonly name: string; readonly voters: readonly string[] },
  isMissing: (voter: string) => boolean,
): string | undefined {
  if (voters.length < MIN_PROTECTED_VOTERS || !voters.includes(node)) return undefined;
  const missing = voters.filter((voter) => voter !== node && isMissing(voter));
  if (voters.length - missing.length - 1 > voters.length / 2) return undefined;
  return `rebooting ${node} would leave the duty '${name}' without a majority of its ${voters.length} voters (unavailable: ${listed(missing)})`;
}
