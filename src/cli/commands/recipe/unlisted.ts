import { SERVICES_TAG } from '../../../api/services.ts';
import { ipText } from '../../../base/address.ts';
import { messageOf } from '../../../base/errors.ts';
import { listed } from '../../../base/format.ts';
import { warn } from '../../../base/message.ts';
import { isAbsentEphemeral } from '../../../events/ephemeral.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { blockLines, staticLines } from '../../../features/render/adopted/lines.ts';
import { serverOf, serversAt } from '../../../features/render/adopted/servers.ts';
import { splitAtBlock } from '../../../features/render/file/block.ts';
import { compose } from '../../../features/render/file/compose.ts';
import { prepareRenderer } from '../../../features/render/prepare.ts';
import type { RendererSpec } from '../../../features/render/spec.ts';
import { readableText } from '../../../recipes/adopt/haproxy-check.ts';
import { nodeOf } from '../../../view-policy/entries.ts';
import { select, selects, type ViewFilter } from '../../../view-policy/view.ts';
import type { CommandContext } from '../../command.ts';
import { printable } from '../../style.ts';
import type { ClusterState } from './cluster.ts';

/** Warns of the members that have no line in a recipe's file, because nothing adds them once the recipe is removed. */
export async function warnOfUnlisted(
  spec: RendererSpec,
  cluster: ClusterState | undefined,
  context: CommandContext,
): Promise<void> {
  const warnOfUnknown = (who: string, why: string): void =>
    warn(context, `${who} may have no line in ${spec.target} (${why}).`, 'Check the file.');
  const isAdopted = spec.block?.missing !== undefined;
  if (cluster === undefined) {
    if (isAdopted) warnOfUnknown('absent or drained members', 'no agent answered');
    return;
  }
  const { filter } = spec.policy;
  const stopped = cluster.members.filter(
    (member) =>
      filter.provides !== undefined &&
      member.status === 'left' &&
      mayReturn(member) &&
      member.tags.has(SERVICES_TAG) &&
      selects(filter, member, cluster.self.name),
  );
  try {
    const lines = isAdopted ? await missingLines(spec, cluster) : missingNames(spec, cluster);
    const effect = isAdopted ? 'get no requests until you add it' : 'nothing adds one if they return';
    if (lines.length > 0)
      warn(context, `these absent or drained members have no line in ${spec.target}, and ${effect}:`);
    for (const line of lines) context.out.error(line);
    if (stopped.length > 0)
      warnOfUnknown(listed(stopped.map(({ name }) => name)), 'the services of a stopped agent are unknown');
  } catch (error) {
    warnOfUnknown('absent or drained members', messageOf(error));
  }
}

/** The file itself shows whether an absent member is listed, because a guard or the recipe's statuses may have kept it. */
function missingNames(
  { target, policy: { filter } }: RendererSpec,
  cluster: ClusterState,
): readonly string[] {
  const { members, self, services } = cluster;
  const nodes = (all: readonly MemberInfo[], rules: ViewFilter): ReadonlySet<string> =>
    new Set(select(all, rules, self.name, services).members.map(nodeOf));
  const present = nodes(members, filter);
  const wanted = nodes(members.map(asAlive), { ...filter, inService: false });
  const text = readableText(target);
  const words = new Set([...text.split(/[^\w.-]+/), ...text.split(/[^\w:]+/)]);
  const isListed = ({ name, addr }: MemberInfo): boolean => {
    const isShared = members.some((other) => other.name !== name && ipText(other.addr) === ipText(addr));
    return words.has(name) || (!isShared && words.has(ipText(addr) ?? name));
  };
  return members
    .filter((member) => wanted.has(member.name) && !present.has(member.name) && mayReturn(member))
    .filter((member) => member.status === 'alive' || !isListed(member))
    .map(({ name, addr }) => printable(`    ${name} (${ipText(addr)})`));
}

/** A Serf agent does not report `expectedBack`, so any member that it lists as left may return. */
function mayReturn(member: MemberInfo): boolean {
  return !isAbsentEphemeral(member) && (member.status !== 'left' || member.expectedBack !== false);
}

function asAlive(member: MemberInfo): MemberInfo {
  return { ...member, status: 'alive' };
}

async function missingLines(spec: RendererSpec, cluster: ClusterState): Promise<readonly string[]> {
  const { target, block, vars, policy } = spec;
  if (block === undefined) return [];
  const text = readableText(target);
  const file = splitAtBlock(target, text, block);
  const alive = cluster.members.filter(mayReturn).map(asAlive);
  const { members } = select(
    alive,
    { ...policy.filter, inService: false },
    cluster.self.name,
    cluster.services,
  );
  const servers = members.map(serverOf);
  const lines = [...staticLines(file, vars), ...blockLines(file.inside ?? '', vars)];
  const present = new Set(lines.flatMap((line) => serversAt(line, servers, vars)));
  const missing = servers.filter((server) => !present.has(server));
  if (missing.length === 0) return [];
  const { template } = await prepareRenderer(spec);
  const full =
    compose({ ...cluster, spec, template, members, present: Buffer.from(text, 'latin1') }).block?.content ??
    '';
  return blockLines(full, vars).flatMap((line) =>
    serversAt(line, missing, vars).map(({ name }) => `    ${full.slice(line.at, line.end)} # ${name}`),
  );
}
