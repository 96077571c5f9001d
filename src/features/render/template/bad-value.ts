import { CodedError } from '../../../base/errors.ts';

/** A render error that may have been caused by a member's name or tag, rather than by the template. */
export class BadValueError extends CodedError {
  /** The reason to report for a member that is left out because of this error. */
  readonly why: string;

  constructor(error: CodedError, why: string) {
    super(error.code, error.message, { cause: error.cause });
    this.why = why;
  }
}
