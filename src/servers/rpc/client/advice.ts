// The advice that commands add to the errors of their requests.

import { CodedError, failure, messageOf } from '../../../base/errors.ts';
import { capital } from '../../../base/format.ts';
import { FixableError } from '../../../base/message.ts';

/**
 * Awaits `work`. If `work` fails, the error message gets the prefix that Serf uses for this command, and a
 * suggested fix is appended.
 * @param steps suggested fixes, keyed by error message
 */
export async function explained<T>(
  prefix: string,
  work: Promise<T>,
  steps: Readonly<Record<string, string>> = {},
): Promise<T> {
  try {
    return await work;
  } catch (error) {
    const text = messageOf(error);
    const step = Object.hasOwn(steps, text) ? steps[text] : commonStep(text);
    const problem = `${prefix}: ${text}`;
    if (step === undefined) throw failure(problem, error);
    throw new FixableError('ERR_COMMAND', [problem, capital(step)], {
      piped: `${problem}; ${step}`,
      cause: error,
    });
  }
}

/** The messages are Serf's, and RPC carries no error codes. */
function commonStep(text: string): string | undefined {
  if (/^(?:encoded )?user event exceeds /.test(text)) return payloadAdvice('event');
  return text.startsWith('query exceeds limit') ? payloadAdvice('query') : STEPS[text];
}

/** The suggested fix for a payload that is too large. */
export function payloadAdvice(kind: 'event' | 'query'): string {
  const key = kind === 'event' ? 'user_event_size_limit' : 'query_size_limit';
  return `the agent's '${key}' sets the limit, and jobs accept up to 1 MiB of input (reeve job run)`;
}

/** Suggested fixes for errors that any command can get. */
const STEPS: Readonly<Record<string, string>> = {
  'Authentication required': 'this agent has an RPC auth key: give the key with -rpc-auth or SERF_RPC_AUTH',
  'client closed': 'the agent closed the connection: check the agent log',
  'Unsupported command': 'this command needs a newer reeve agent; this agent is Serf or an older reeve',
};

export function isUnreachable(error: unknown): boolean {
  return error instanceof CodedError && error.code === 'ERR_RPC_CONNECT';
}

/** Gives a person the reasons of a configuration error, without Serf's wrapping and the excerpt. Other errors stay as they are. */
export function briefConfigError<T>(error: T, consequence: string): T | FixableError {
  const piped = messageOf(error);
  const [, path, details] = /Error decoding '(.+?)': (.*)/s.exec(piped) ?? [];
  if (path === undefined || details === undefined) return error;
  const isWrapping = /^$|error\(s\) decoding:$|'' has invalid keys:|^ +\d* \||^The agent keeps/;
  const reasons = details
    .split('\n')
    .flatMap((line) => (isWrapping.test(line) ? [] : line.replace(/^[* ]+/, '')));
  return new FixableError('ERR_COMMAND', [`${path} is invalid, so ${consequence}.`, ...reasons], { piped });
}
