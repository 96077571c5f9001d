import { SERVICES_TAG } from '../../../api/services.ts';
import { messageOf } from '../../../base/errors.ts';
import { listed } from '../../../base/format.ts';
import { select, selects } from '../../../features/policy/view.ts';
import { blockLines, staticLines } from '../../../features/render/adopted/lines.ts';
import { serverOf, serversAt } from '../../../features/render/adopted/servers.ts';
import { splitAtBlock } from '../../../features/render/file/block.ts';
import { compose } from '../../../features/render/file/compose.ts';
import { prepareRenderer } from '../../../features/render/prepare.ts';
import type { RendererSpec } from '../../../features/render/spec.ts';
import { readableText } from '../../recipes/adopt/haproxy-check.ts';
import type { ClusterState } from './cluster.ts';

/** Warns of the members that have no line in an adopted section, because nothing adds them once the adoption has ended. */
export async function unlistedWarnings(
  spec: RendererSpec,
  cluster: ClusterState | undefined,
): Promise<readonly string[]> {
  const unknown = (who: string, why: string): string =>
    `Warning: ${who} may have no line in ${spec.target} (${why}). Check its servers.`;
  if (cluster === undefined) return [unknown('absent or drained members', 'no agent answered')];
  const { filter } = spec.policy;
  const stopped = cluster.members.filter(
    (one) =>
      filter.provides !== undefined &&
      one.status === 'left' &&
      one.tags.has(SERVICES_TAG) &&
      selects(filter, one, cluster.self.name),
  );
  try {
    const lines = await missingLines(spec, cluster);
    return [
      ...(lines.length === 0
        ? []
        : [
            `Warning: these absent or drained members have no line in ${spec.target}, and get no requests until you add it:`,
            ...lines,
          ]),
      ...(stopped.length === 0
        ? []
        : [unknown(listed(stopped.map(({ name }) => name)), 'the services of a stopped agent are unknown')]),
    ];
  } catch (error) {
    return [unknown('absent or drained members', messageOf(error))];
  }
}

async function missingLines(spec: RendererSpec, cluster: ClusterState): Promise<readonly string[]> {
  const { target, block, vars, policy } = spec;
  if (block === undefined) return [];
  const text = readableText(target);
  const file = splitAtBlock(target, text, block);
  const alive = cluster.members.map((member) => ({ ...member, status: 'alive' }) as const);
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
