// The health check records that `reeve checks -json` prints.

import * as s from './schema.ts';
import { VERDICTS } from './service.ts';

export const CHECK_KINDS = ['command', 'http', 'tcp', 'unit'] as const;
export type CheckKind = (typeof CHECK_KINDS)[number];

/** The result of one probe. */
const CHECK_RESULT_FIELDS = {
  verdict: s.oneOf(VERDICTS),
  /** A short description of the result, such as `HTTP 503` or `exit status 2`. The text never contains program output. */
  text: s.text,
  /** The last part of the program's output or of the HTTP response. */
  output: s.text,
};
const CHECK_RESULT = s.object(CHECK_RESULT_FIELDS);
export type CheckResult = s.Infer<typeof CHECK_RESULT>;

/** A probe result with its start time and duration. */
const CHECK_RUN = s.object({ ...CHECK_RESULT_FIELDS, at: s.time, duration_ms: s.count });
export type CheckRun = s.Infer<typeof CHECK_RUN>;

/** The current status of a check. */
export const CHECK_RECORD = s.object({
  name: s.text,
  kind: s.oneOf(CHECK_KINDS),
  /** The command, URL, address or systemd unit that is checked. */
  target: s.text,
  /** The member tag that the check sets. Empty if the check affects only services. */
  tag: s.text,
  /** The IDs of the services that the check belongs to. Absent for a check of the whole host. */
  services: s.optional(s.texts),
  /** The check's current verdict. Null before the first result. */
  verdict: s.nullable(s.oneOf(VERDICTS)),
  /** The time when the verdict last changed. */
  since: s.nullable(s.time),
  last: s.nullable(CHECK_RUN),
  /**
   * The number of consecutive results that differ from the verdict. The verdict changes when this count reaches
   * `needed`.
   */
  against: s.count,
  needed: s.count,
});
export type CheckRecord = s.Infer<typeof CHECK_RECORD>;
