/** Remembers one result for each object, for as long as the object exists. The objects must be immutable. */
export class Memo<Key extends object, Value> {
  readonly #results = new WeakMap<Key, { readonly inputs: readonly unknown[]; readonly value: Value }>();

  /** @param inputs everything besides `key` on which the result depends. Inputs are compared by identity. */
  of(key: Key, inputs: readonly unknown[], compute: () => Value): Value {
    const known = this.#results.get(key);
    if (known !== undefined && isSameList(known.inputs, inputs)) return known.value;
    const value = compute();
    this.#results.set(key, { inputs, value });
    return value;
  }
}

export function isSameList<T>(a: ArrayLike<T>, b: ArrayLike<T>): boolean {
  if (a.length !== b.length) return false;
  for (let index = 0; index < a.length; index += 1) if (a[index] !== b[index]) return false;
  return true;
}
