// Finds the differences between the inventories of hosts that should be equal.

import {
  ENTRY_KINDS,
  type EntryKind,
  type FileRecord,
  HIDDEN,
  type InventoryEntry,
  MISSING,
  SKIPPED,
} from '../../../api/inventory.ts';
import { compareText } from '../../../base/text.ts';

/** With two hosts, drift also makes an item differ on every host. */
const MIN_HOSTS_FOR_SPECIFIC = 3;

export interface HostInventory {
  readonly node: string;
  readonly entries: readonly InventoryEntry[];
}

/** The hosts that agree on an item. */
export interface Variant {
  readonly hosts: readonly string[];
  /** `unset`: the hosts lack the entry, the field or the use of a file. `missing`: the file does not exist. */
  readonly state: 'set' | 'unset' | 'missing';
  /** For a file, the earliest and the latest of the hosts' last edits. */
  readonly changed?: readonly [earliest: string, latest: string];
}

export interface Difference {
  readonly kind: EntryKind;
  readonly name: string;
  /** Without `field` and `file`, some hosts lack the whole entry. */
  readonly field?: string;
  readonly file?: string;
  /** The largest comes first. */
  readonly variants: readonly Variant[];
}

/** What was left out of a comparison. An item of one entry counts once, however many hosts have it. */
export interface Omitted {
  text_fields: number;
  private_files: number;
  skipped_files: number;
}

export interface Comparison {
  readonly differences: Difference[];
  /** The items that differ on every host. */
  readonly specific: Omit<Difference, 'variants'>[];
  readonly omitted: Omitted;
}

interface Holder {
  readonly node: string;
  readonly entry: InventoryEntry;
}

/** One host's version of a field or a file. */
interface Item extends Partial<FileRecord> {
  readonly node: string;
}

export function compare(hosts: readonly HostInventory[]): Comparison {
  const result: Comparison = {
    differences: [],
    specific: [],
    omitted: { text_fields: 0, private_files: 0, skipped_files: 0 },
  };
  if (hosts.length < 2) return result;
  const all = new Set(hosts.map(({ node }) => node));
  for (const { kind, name, holders } of entriesOf(hosts)) {
    const having = new Set(holders.map(({ node }) => node));
    const lacking = [...all.difference(having)];
    if (lacking.length > 0) {
      const variants: Variant[] = [
        { hosts: [...having], state: 'set' },
        { hosts: lacking, state: 'unset' },
      ];
      result.differences.push({ kind, name, variants: variants.sort(bySize) });
    }
    if (having.size > 1) compareEntry({ kind, name }, holders, result);
  }
  return result;
}

function entriesOf(hosts: readonly HostInventory[]) {
  const found = new Map<string, { kind: EntryKind; name: string; holders: Holder[] }>();
  for (const { node, entries } of hosts) {
    for (const entry of entries) {
      const { kind, name } = entry;
      found
        .getOrInsertComputed(`${kind} ${name}`, () => ({ kind, name, holders: [] }))
        .holders.push({ node, entry });
    }
  }
  return [...found.values()].sort(
    (a, b) => ENTRY_KINDS.indexOf(a.kind) - ENTRY_KINDS.indexOf(b.kind) || compareText(a.name, b.name),
  );
}

function compareEntry(
  id: Pick<Difference, 'kind' | 'name'>,
  holders: readonly Holder[],
  result: Comparison,
): void {
  const { omitted } = result;
  const keysOf = (part: 'fields' | 'files') =>
    new Set(holders.flatMap(({ entry }) => Object.keys(entry[part])));
  const judge = (item: Omit<Difference, 'variants'>, items: readonly Item[]): void => {
    const variants = variantsOf(items);
    if (isSpecific(variants)) result.specific.push(item);
    else if (variants.length > 1) result.differences.push({ ...item, variants });
  };
  for (const field of keysOf('fields')) {
    const items = holders.map(({ node, entry: { fields } }): Item => {
      const sum = Object.hasOwn(fields, field) ? fields[field] : undefined;
      return sum === undefined ? { node } : { node, sum };
    });
    if (items.some(({ sum }) => sum === HIDDEN)) omitted.text_fields += 1;
    judge({ ...id, field }, items);
  }
  for (const file of keysOf('files')) {
    const items = holders.map(({ node, entry }): Item => ({ ...entry.files[file], node }));
    const sums = new Set(items.map(({ sum }) => sum));
    // A word such as `$HOME/x.sh` or a URL looks like a script, but names no file on any host.
    const isNowhere = sums.isSubsetOf(new Set([MISSING, undefined]));
    if (sums.has(HIDDEN)) omitted.private_files += 1;
    else if (sums.has(SKIPPED) || isNowhere) omitted.skipped_files += 1;
    // `/bin/sh x.sh` has one more file than `sh x.sh`, so a file that is never compared may be absent from a command.
    if (!isNowhere)
      judge({ ...id, file }, sums.has(SKIPPED) ? items.filter(({ sum }) => sum !== undefined) : items);
  }
}

const isOpaque = ({ sum }: Item): boolean => sum === HIDDEN || sum === SKIPPED;

function stateOf({ sum }: Item): Variant['state'] {
  if (sum === undefined) return 'unset';
  return sum === MISSING ? 'missing' : 'set';
}

/** A host without a checksum shows only that it has the item, so it counts only if other hosts lack it. */
function variantsOf(items: readonly Item[]): Variant[] {
  const known = items.filter((item) => !isOpaque(item));
  const groups = [...Map.groupBy(known, ({ sum }) => sum).values()];
  const opaque = items.filter(isOpaque);
  if (opaque.length > 0 && !known.some((item) => stateOf(item) === 'set')) groups.push(opaque);
  return groups.map(variantOf).sort(bySize);
}

function variantOf(items: readonly Item[]): Variant {
  const times = items
    .flatMap(({ changed }) => new Date(1_000 * (changed ?? Number.NaN)).toJSON() ?? [])
    .sort();
  const earliest = times[0];
  const latest = times.at(-1);
  return {
    hosts: items.map(({ node }) => node),
    state: stateOf(items[0] as Item),
    ...(earliest && latest && { changed: [earliest, latest] }),
  };
}

function isSpecific(variants: readonly Variant[]): boolean {
  const isOwn = ({ hosts, state }: Variant): boolean => hosts.length === 1 && state !== 'missing';
  return variants.length >= MIN_HOSTS_FOR_SPECIFIC && variants.every(isOwn);
}

function bySize(a: Variant, b: Variant): number {
  return b.hosts.length - a.hosts.length;
}
