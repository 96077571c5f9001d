/**
 * Sets an entry as the newest of a map that keeps only `limit` of them. Returns the value of the oldest, where that had to make
 * room.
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
