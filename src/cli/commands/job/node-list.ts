import { groupBy } from '../../../base/group.ts';
import { printable } from '../../style.ts';

/** A list of up to this many names is written in full, so that users can search a log for any of the names. */
const MAX_FULL_NAMES = 32;

/** Formats node names as `web1, web2`. A long list is folded into ranges, as in `db1, web[1-40,42]`. */
export function nodeList(names: readonly string[]): string {
  if (names.length <= MAX_FULL_NAMES) return printable(names.join(', '));
  const split = names.map((name) => {
    const [, prefix = name, digits = '', suffix = ''] = /^(.*\D|)(\d{1,15})(\D*)$/s.exec(name) ?? [];
    return { name, prefix, digits, suffix };
  });
  const families = groupBy(split, ({ prefix, digits, suffix }) => JSON.stringify([prefix, suffix, !digits]));
  const folded = [...families.values()].map((family) => {
    const [{ name, prefix, suffix }] = family;
    return family.length === 1 ? name : `${prefix}[${ranges(family.map(({ digits }) => digits))}]${suffix}`;
  });
  return printable(folded.join(', '));
}

/** Folds consecutive numbers into ranges. The numbers of one range have the same zero padding. */
function ranges(numbers: readonly string[]): string {
  const found: { first: string; last: string }[] = [];
  for (const digits of [...numbers].sort((a, b) => Number(a) - Number(b))) {
    const range = found.at(-1);
    if (range && digits === String(Number(range.last) + 1).padStart(range.last.length, '0'))
      range.last = digits;
    else found.push({ first: digits, last: digits });
  }
  return found.map(({ first, last }) => (first === last ? first : `${first}-${last}`)).join(',');
}
