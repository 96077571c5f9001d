import { hostPort } from '../../../base/address.ts';
import { plural } from '../../../base/text.ts';
import { clock } from '../../../system/local-time.ts';
import { cells, clip, fill, type Paint, type Palette, printable } from '../../style.ts';
import type { ExplainedInstance, ExplainedService } from './explain.ts';

/** Formats the output of `reeve services`. */

/** The overview names at most this many unhealthy instances per service, and shows only a count for the rest. */
const MAX_PROBLEMS = 3;
/** The overview never truncates a reason to less than this width, even if a service has a long name. */
const MIN_PROBLEM_WIDTH = 40;
const GAP = '  ';

/** Formats the overview: one row per service, followed by the unhealthy instances of that service. */
export function servicesText(services: readonly ExplainedService[], paint: Palette, width: number): string {
  if (services.length === 0)
    return "No member provides a service. Define services under 'services' in the\nconfiguration, or run 'reeve services register'.";
  const nameWidth = widthOf(['SERVICE', ...services.map(({ name }) => printable(name))]);
  const countWidth = widthOf(['HEALTHY', ...services.map(({ healthy, total }) => `${healthy}/${total}`)]);
  const indent = nameWidth + countWidth + 2 * GAP.length;
  const isBeside = width - indent >= MIN_PROBLEM_WIDTH;
  const margin = isBeside ? ' '.repeat(indent) : GAP;
  const hasProblems = isBeside && services.some(({ healthy, total }) => healthy < total);
  const titles = [fill('SERVICE', nameWidth), fill('HEALTHY', countWidth), hasProblems ? 'PROBLEMS' : ''];
  const rows = services.flatMap((service) => {
    const problems = problemsOf(service).map((line) => clip(line, width - margin.length));
    const count = `${service.healthy}/${service.total}`;
    const beside = isBeside ? problems.splice(0, 1) : [];
    const padding = ' '.repeat(countWidth - count.length);
    const row = [
      fill(printable(service.name), nameWidth),
      countPaint(service, paint)(count) + padding,
      ...beside,
    ];
    return [row.join(GAP).trimEnd(), ...problems.map((line) => margin + line)];
  });
  return [paint.bold(titles.join(GAP).trimEnd()), ...rows].join('\n');
}

function problemsOf({ instances }: ExplainedService): string[] {
  const unhealthy = instances.filter(({ healthy }) => !healthy);
  const shown = unhealthy
    .slice(0, MAX_PROBLEMS)
    .map(({ node, id, name, reason }) => printable(`${node}${id === name ? '' : ` (${id})`}: ${reason}`));
  const more = unhealthy.length - shown.length;
  return more === 0 ? shown : [...shown, `and ${plural(more, 'more instance')}`];
}

/**
 * Formats one row per instance. Extra lines below a row show the reason for the status and any tags that do
 * not fit in the row.
 */
export function instancesText(services: readonly ExplainedService[], paint: Palette, width: number): string {
  return services.map((service) => serviceLines(service, paint, width).join('\n')).join('\n\n');
}

function serviceLines(service: ExplainedService, paint: Palette, width: number): readonly string[] {
  const { name, healthy, total, instances } = service;
  const hasIds = instances.some(({ id, name: own }) => id !== own);
  const titles = ['NODE', ...(hasIds ? ['ID'] : []), 'ADDRESS', 'STATUS', 'WEIGHT'];
  const cellsOf = ({ node, id, address, port, status, weight }: ExplainedInstance): string[] =>
    [
      node,
      ...(hasIds ? [id] : []),
      port === 0 ? address : hostPort({ ip: address, port }),
      status,
      `${weight}`,
    ].map(printable);
  const rows = instances.map(cellsOf);
  const widths = titles.map((title, at) => widthOf([title, ...rows.map((row) => row[at] ?? '')]));
  const padded = (row: readonly string[]): string[] => row.map((cell, at) => fill(cell, widths[at] ?? 0));
  const room = width - cells(padded(titles).join(GAP)) - GAP.length;
  const areTagsBeside = instances.every(({ tags }) => cells(printable(tags.join(','))) <= room);
  const hasTagColumn = areTagsBeside && instances.some(({ tags }) => tags.length > 0);
  const lines = instances.flatMap((instance) => {
    const { status, tags, reason, expires } = instance;
    const row = padded(cellsOf(instance));
    const colour =
      status === 'passing'
        ? paint.green
        : status === 'failing' || status === 'failed'
          ? paint.red
          : paint.yellow;
    row[row.length - 2] = colour(row.at(-2) ?? '');
    const details = [
      reason,
      areTagsBeside || tags.length === 0 ? undefined : `tags: ${tags.join(', ')}`,
      expires && `the registration expires at ${clock(expires, new Date())} unless it is renewed`,
    ].flatMap((text) => (text ? wrap(printable(text), width - GAP.length) : []));
    const first = [...row, hasTagColumn ? printable(tags.join(',')) : ''].join(GAP).trimEnd();
    return [first, ...details.map((line) => GAP + paint.dim(line))];
  });
  const count = countPaint(service, paint)(`${healthy}/${total}`);
  const header = [...padded(titles), hasTagColumn ? 'TAGS' : ''].join(GAP).trimEnd();
  return [`${paint.bold(printable(name))}: ${count} healthy`, paint.bold(header), ...lines];
}

function countPaint({ healthy, total }: ExplainedService, paint: Palette): Paint {
  if (healthy === total) return paint.green;
  return healthy === 0 ? paint.red : paint.yellow;
}

function widthOf(texts: readonly string[]): number {
  return texts.reduce((widest, text) => Math.max(widest, cells(text)), 0);
}

function wrap(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const last = lines.at(-1);
    if (last !== undefined && cells(`${last} ${word}`) <= width) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(word);
  }
  return lines;
}
