/** Returns a function that calls `compute` on first use and then keeps returning that result. */
export function lazy<T extends object>(compute: () => T): () => T {
  let value: T | undefined;
  return () => {
    value ??= compute();
    return value;
  };
}
