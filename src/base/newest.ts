/**
 * Sets an entry as the newest in a map of at most `limit` entries. Returns the value of the evicted oldest entry, if
 * any.
 */
export function keepNewest<K, V>(map: Map<K, V>, key: K, value: V, limit: number): V | undefined {
  map.delete(key);
  map.set(key, value);
  if (map.size <= limit) return undefined;
  const oldest = map.keys().next().value as K;
  const gone = map.get(oldest);
  map.delete(oldest);
  return gone;
}
