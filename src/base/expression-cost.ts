/**
 * Costly classes that expressions from outside may hold. Each takes up to eight milliseconds, in which the agent does nothing
 * else.
 */
export const MAX_COSTLY_CLASSES = 8;

/**
 * How many parts of a regular expression take long to compile, whatever their length: Unicode classes (`\pL`), and ranges such as
 * `[b-\x{1e921}]` where case does not matter, whose characters are looked up one by one. Without them time follows the length.
 */
export function costlyClasses(expression: string): number {
  const count = (part: RegExp): number => expression.match(part)?.length ?? 0;
  const isWide = expression.includes('(?') && /\P{ASCII}|\\[x0-7]/u.test(expression);
  return count(/\\p/gi) + (isWide ? count(/-/g) : 0);
}
