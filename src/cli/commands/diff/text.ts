// The text of `reeve diff`. It never calls the majority right, because a canary is a minority.

import { listed } from '../../../base/format.ts';
import { plural } from '../../../base/text.ts';
import { BELOW, GAP, tableLines } from '../../layout.ts';
import { type Palette, printable } from '../../style.ts';
import { ageText } from '../handlers/text.ts';
import type { Difference, Omitted, Variant } from './compare.ts';
import type { DiffReport, Group } from './report.ts';

/** The largest variant of an item appears as a count if it has more hosts. */
const MAX_NAMED_HOSTS = 3;

export function diffText({ groups, not_compared: others }: DiffReport, paint: Palette, now: number): string {
  const sum = (key: keyof Omitted): number => groups.reduce((all, { omitted }) => all + omitted[key], 0);
  const hidden = [
    ...(sum('text_fields') > 0 ? ['commands and other text'] : []),
    ...(sum('private_files') > 0 ? [plural(sum('private_files'), 'private file')] : []),
  ];
  const skipped = `${plural(sum('skipped_files'), 'file')} (binary, special, large, unreadable, on a share, or on no host)`;
  const reasons = [...Map.groupBy(others, ({ reason }) => reason)].map(
    ([reason, hosts]) => `${listed(hosts.map(({ node }) => printable(node)))} (${reason})`,
  );
  return [
    ...groups.flatMap((group) => groupLines(group, paint, now)),
    ...(reasons.length > 0 ? [`Not compared: ${reasons.join(', ')}`] : []),
    ...(hidden.length > 0 ? [paint.dim(`Not compared without remote_admin: ${hidden.join(', ')}`)] : []),
    ...(sum('skipped_files') > 0 ? [paint.dim(`Skipped: ${skipped}`)] : []),
  ].join('\n');
}

function groupLines({ role, hosts, differences, specific }: Group, paint: Palette, now: number): string[] {
  const title = paint.bold(role === undefined ? 'Selected hosts' : `role=${printable(role)}`);
  if (hosts.length === 1) return [`${title}: only ${printable(hosts[0] ?? '')}, so nothing to compare`];
  const verdict =
    differences.length === 0
      ? paint.green(`${hosts.length} hosts agree`)
      : paint.yellow(`${plural(differences.length, 'difference')} among ${hosts.length} hosts`);
  const own = [...new Set(specific.map(entryText))];
  return [
    `${title}: ${verdict}`,
    ...differences.flatMap((difference) => differenceLines(difference, now)),
    ...(own.length > 0 ? [`${GAP}Specific to each host: ${own.join(', ')}`] : []),
  ];
}

function entryText({ kind, name }: Pick<Difference, 'kind' | 'name'>): string {
  return `${kind} ${printable(name)}`;
}

function differenceLines(difference: Difference, now: number): string[] {
  const { field, file, variants } = difference;
  const head = `${GAP}${entryText(difference)}:`;
  const item = field ?? file;
  if (item === undefined) {
    const { state, hosts } = variants.at(-1) as Variant;
    return [`${head} ${state === 'set' ? 'only' : 'missing'} on ${namesOf(hosts)}`];
  }
  const rows = variants.map((variant, at) => [
    at === 0 && variant.hosts.length > MAX_NAMED_HOSTS
      ? `${variant.hosts.length} hosts`
      : namesOf(variant.hosts),
    field === undefined ? fileText(variant, now) : valueText(variant, variants),
  ]);
  return [`${head} ${printable(item)}`, ...tableLines(rows).map((line) => BELOW + line)];
}

function namesOf(hosts: readonly string[]): string {
  return hosts.map(printable).join(', ');
}

function valueText(variant: Variant, variants: readonly Variant[]): string {
  if (variant.state !== 'set') return 'not set, or the default';
  const set = variants.filter(({ state }) => state === 'set');
  if (set.length === 1) return 'set';
  return variant === set[0] ? 'one value' : 'another value';
}

function fileText({ state, changed }: Variant, now: number): string {
  if (state !== 'set') return state === 'missing' ? 'the file is missing' : 'no such file is used';
  if (changed === undefined) return 'the file exists';
  const ages = new Set(changed.toReversed().map((time) => ageText(now - Date.parse(time))));
  return `changed ${[...ages].join(' to ')} ago`;
}
