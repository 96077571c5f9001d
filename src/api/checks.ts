import type { Verdict } from './service.ts';

/** Checks as an agent reports them; `reeve checks -json` prints these shapes. */

/** What is looked at. */
export const CHECK_KINDS = ['command', 'http', 'tcp', 'unit'] as const;
export type CheckKind = (typeof CHECK_KINDS)[number];

/** One look. */
export interface CheckResult {
  readonly verdict: Verdict;
  /** One phrase, such as `HTTP 503` or `exit status 2`; nothing that a program printed is in it. */
  readonly text: string;
  /** The end of what was printed or answered. */
  readonly output: string;
}

/** The last look, with its time. */
export interface CheckRun extends CheckResult {
  /** ISO 8601. */
  readonly at: string;
  readonly duration_ms: number;
}

/** Where a check stands. */
export interface CheckRecord {
  readonly name: string;
  readonly kind: CheckKind;
  /** The command, URL, address or unit. */
  readonly target: string;
  /** The tag that it sets. */
  readonly tag: string;
  /** Null before the first result. */
  readonly verdict: Verdict | null;
  /** Since when; ISO 8601. */
  readonly since: string | null;
  readonly last: CheckRun | null;
  /** Results in a row that speak for another verdict, and how many it takes. */
  readonly against: number;
  readonly needed: number;
}
