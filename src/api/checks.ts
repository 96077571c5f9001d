import * as s from './schema.ts';
import { VERDICTS } from './service.ts';

/** Checks as an agent reports them; `reeve checks -json` prints these shapes. */

/** What is looked at. */
export const CHECK_KINDS = ['command', 'http', 'tcp', 'unit'] as const;
export type CheckKind = (typeof CHECK_KINDS)[number];

/** One look. */
const CHECK_RESULT_FIELDS = {
  verdict: s.oneOf(VERDICTS),
  /** One phrase, such as `HTTP 503` or `exit status 2`; nothing that a program printed is in it. */
  text: s.text,
  /** The end of what was printed or answered. */
  output: s.text,
};
const CHECK_RESULT = s.object(CHECK_RESULT_FIELDS);
export type CheckResult = s.Infer<typeof CHECK_RESULT>;

/** The last look, with its time. */
const CHECK_RUN = s.object({ ...CHECK_RESULT_FIELDS, at: s.time, duration_ms: s.count });
export type CheckRun = s.Infer<typeof CHECK_RUN>;

/** Where a check stands. */
export const CHECK_RECORD = s.object({
  name: s.text,
  kind: s.oneOf(CHECK_KINDS),
  /** The command, URL, address or unit. */
  target: s.text,
  /** The tag that it sets. */
  tag: s.text,
  /** Null before the first result. */
  verdict: s.nullable(s.oneOf(VERDICTS)),
  /** When the verdict last changed. */
  since: s.nullable(s.time),
  last: s.nullable(CHECK_RUN),
  /** Results in a row that speak for another verdict, and how many it takes. */
  against: s.count,
  needed: s.count,
});
export type CheckRecord = s.Infer<typeof CHECK_RECORD>;
