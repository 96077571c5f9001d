// Formats the output of `reeve services`.

import { hostPort } from '../../../base/address.ts';
import { plural } from '../../../base/text.ts';
import { clock } from '../../../system/local-time.ts';
import { GAP, nextColumnAt, tableLines, wrap } from '../../layout.ts';
import { cells, clip, fill, type Paint, type Palette, printable } from '../../style.ts';
import type { ExplainedInstance, ExplainedService } from './explain.ts';

/** The overview names at most this many unhealthy instances per service, and shows only a count for the rest. */
const MAX_PROBLEMS = 3;
/** The overview never truncates a reason to less than this width, even if a service has a long name. */
const MIN_PROBLEM_WIDTH = 40;

/** Formats the overview: one row per service, followed by the unhealthy instances of that service. */
export function servicesText(services: readonly ExplainedService[], paint: Palette, width: number): string {
  if (services.length === 0)
    return "No member provides a service. Define services under 'services' in the\nconfiguration, or run 'reeve services register'.";
  const titles = ['SERVICE', 'HEALTHY'];
  const rows = services.map((service) => [
    printable(service.name),
    countPaint(service, paint)(`${service.healthy}/${service.total}`),
  ]);
  const indent = nextColumnAt([titles, ...rows]);
  const isBeside = width - indent >= MIN_PROBLEM_WIDTH;
  const hasProblems = isBeside && services.some(({ healthy, total }) => healthy < total);
  const [heading = '', ...starts] = tableLines([[...titles, hasProblems ? 'PROBLEMS' : ''], ...rows]);
  const lines = services.flatMap((service, at) => {
    const start = starts[at] ?? '';
    const problems = problemsOf(service).map((line) => clip(line, width - (isBeside ? indent : GAP.length)));
    if (!isBeside || problems.length === 0) return [start, ...problems.map((line) => GAP + line)];
    return problems.map((line, row) => fill(row === 0 ? start : '', indent) + line);
  });
  return [paint.bold(heading), ...lines].join('\n');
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
  const cellsOf = ({ node, id, address, port, status, weight }: ExplainedInstance): string[] => [
    ...[node, ...(hasIds ? [id] : []), port === 0 ? address : hostPort({ ip: address, port })].map(printable),
    statusPaint(status, paint)(printable(status)),
    `${weight}`,
  ];
  const tagsOf = ({ tags }: ExplainedInstance): string => printable(tags.join(','));
  const room = width - nextColumnAt([titles, ...instances.map(cellsOf)]);
  const areTagsBeside = instances.every((instance) => cells(tagsOf(instance)) <= room);
  const hasTagColumn = areTagsBeside && instances.some(({ tags }) => tags.length > 0);
  const [header = '', ...rows] = tableLines([
    [...titles, hasTagColumn ? 'TAGS' : ''],
    ...instances.map((instance) => [...cellsOf(instance), hasTagColumn ? tagsOf(instance) : '']),
  ]);
  const lines = instances.flatMap(({ tags, reason, expires }, at) => {
    const details = [
      reason,
      areTagsBeside || tags.length === 0 ? undefined : `tags: ${tags.join(', ')}`,
      expires && `the registration expires at ${clock(expires, new Date())} unless it is renewed`,
    ].flatMap((text) => (text ? wrap(printable(text), width - GAP.length) : []));
    return [rows[at] ?? '', ...details.map((line) => GAP + paint.dim(line))];
  });
  const count = countPaint(service, paint)(`${healthy}/${total}`);
  return [`${paint.bold(printable(name))}: ${count} healthy`, paint.bold(header), ...lines];
}

function countPaint({ healthy, total }: ExplainedService, paint: Palette): Paint {
  if (healthy === total) return paint.green;
  return healthy === 0 ? paint.red : paint.yellow;
}

function statusPaint(status: ExplainedInstance['status'], paint: Palette): Paint {
  if (status === 'passing') return paint.green;
  return status === 'failing' || status === 'failed' ? paint.red : paint.yellow;
}
