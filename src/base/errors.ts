/**
 * An error that an operator or a program can act on. `code` is stable (`ERR_…`) and documented in docs/errors.md.
 * `message` gives the problem, its location and the fix. If existing clients match on Serf's wording, `message` uses
 * that wording.
 */
export class CodedError extends Error {
  readonly code: string;

  constructor(code: string, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = 'CodedError';
    this.code = code;
  }
}

/**
 * An error for malformed input from a peer. Codecs throw it. The error is caught once per input and counted by `code`.
 * The error has no stack trace, because rejecting hostile input must stay cheap.
 */
export class WireError extends Error {
  readonly code: string;

  constructor(code: string, message: string) {
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = limit;
    this.name = 'WireError';
    this.code = code;
  }
}

/**
 * Matches the `/proc/self/fd` prefix of a path that goes through the descriptor of an open directory. The prefix would
 * be meaningless in an error message.
 */
const HELD_DIRECTORY = /\/proc\/self\/fd\/\d+\//g;

/** A human-readable message for any thrown value. */
export function messageOf(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).replace(HELD_DIRECTORY, '');
}

/**
 * Creates the error for invalid arguments. The CLI prints the error on stderr, prints help on stdout, and
 * exits 1.
 */
export function usageError(message: string): CodedError {
  return new CodedError('ERR_USAGE', message);
}

/** Creates the error for a failed command. The CLI prints the error on stderr and exits 1. */
export function failure(message: string, cause?: unknown): CodedError {
  return new CodedError('ERR_COMMAND', message, { cause });
}
