import { WireError } from '../../src/base/errors.ts';

/** Returns the code of the wire error that `run` throws, or `accepted` if it does not throw. */
export function codeOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof WireError) return error.code;
    throw error;
  }
  return 'accepted';
}
