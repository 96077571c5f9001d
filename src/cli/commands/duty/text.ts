import { type DutyList, type DutyRecord, exclusionText, type LeaseRecord } from '../../../api/duties.ts';
import { span } from '../../../base/format.ts';
import { type Palette, printable } from '../../style.ts';

export function dutiesText({ duties }: DutyList, paint: Palette): string {
  if (duties.length === 0)
    return "No live member offers a duty. Define one under 'duties' in the configuration.";
  return duties.map((duty) => dutyText(duty, paint)).join('\n');
}

/** Formats one line for the duty, followed by indented lines for the duty's details and problems. */
function dutyText(duty: DutyRecord, paint: Palette): string {
  const { name, offered, here, lease, acting, ineligible, problems } = duty;
  const owning = acting.map((node) => {
    const epoch = duty.owners.find((owner) => owner.node === node)?.epoch;
    return `${paint.green(printable(node))}${epoch === undefined ? '' : ` (epoch ${epoch})`}`;
  });
  const listed = new Set([...acting, ...ineligible.map(({ node }) => node)]);
  const rest = offered.filter(({ node }) => !listed.has(node));
  const others =
    rest.length === 0 ? '' : `; also offered by ${rest.map(({ node }) => printable(node)).join(', ')}`;
  const head = acting.length === 0 ? paint.yellow('has no owner') : `is owned by ${owning.join(', ')}`;
  const details = [
    ...(here === undefined ? [] : [`here: ${here.phase}, ${here.why}`]),
    ...(lease === undefined ? [] : leaseLines(lease)),
    ...ineligible.map((excluded) => `not eligible: ${excluded.node} (${exclusionText(excluded)})`),
  ];
  return [
    `${paint.bold(printable(name))} ${head}${others}`,
    ...details.map((line) => `  ${paint.dim(printable(line))}`),
    ...problems.flatMap(({ text, next }) => [
      `  ${paint.yellow(`problem: ${printable(text)}`)}`,
      `    ${paint.dim(printable(next))}`,
    ]),
  ].join('\n');
}

function leaseLines({ in_effect, why, length_ms, holder, voters }: LeaseRecord): readonly string[] {
  const facts = [
    ...(length_ms === undefined ? [] : [span(length_ms)]),
    in_effect ? 'in effect' : `not in effect because ${why}`,
    ...(holder === undefined ? [] : [`held by ${holder}`]),
  ];
  const votes = voters.map(({ node, state }) => `${node} (${state})`).join(', ');
  return [`lease: ${facts.join(', ')}`, ...(votes === '' ? [] : [`voters: ${votes}`])];
}
