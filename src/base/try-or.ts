/** Returns the result of `attempt`, or `fallback` if it throws. Use it only if the reason for a failure does not matter. */
export function tryOr<T>(attempt: () => T, fallback: T): T {
  try {
    return attempt();
  } catch {
    return fallback;
  }
}
