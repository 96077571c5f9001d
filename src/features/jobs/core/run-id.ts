import type { Random } from '../../../base/random.ts';

const ID_SUFFIX_CHARS = 6;
const ID_SUFFIXES = Number.parseInt('z'.repeat(ID_SUFFIX_CHARS), 36) + 1;

export function newRunId(now: { toISOString(): string }, random: Random): string {
  const time = now.toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-');
  return `${time}-${random.below(ID_SUFFIXES).toString(36).padStart(ID_SUFFIX_CHARS, '0')}`;
}
