// Finds the parts of an HAProxy or nginx file that may send requests to a drained host, because no renderer manages them.

import { dirname } from 'node:path';
import { listed } from '../../base/format.ts';
import { shellWord } from '../../base/text.ts';
import type { MemberInfo } from '../../events/event.ts';
import { select } from '../../view-policy/view.ts';
import { adoptionAdvice } from './adopted/advice.ts';
import { haproxyBackends } from './adopted/haproxy.ts';
import { ownerAt } from './adopted/lines.ts';
import { nginxUpstreams } from './adopted/nginx.ts';
import { quoted, type Section, unquoted } from './adopted/section.ts';
import { onHostOf, type Server, serverOf } from './adopted/servers.ts';
import type { RenderContext } from './context.ts';
import { readTarget, withTarget } from './file/target.ts';
import type { RendererSpec } from './spec.ts';

/** The number of sections that get a warning with a command. Further sections are only named. */
const MAX_COMMANDS = 2;

export interface Coverage {
  readonly spec: RendererSpec;
  readonly text: string;
  /** The servers to search for, which the renderer selects. */
  readonly servers: readonly Server[];
  /** A member to search for instead, which the renderer does not select. */
  readonly unselected?: MemberInfo | undefined;
  /** Markers can outlast their renderer, or come from configuration management. */
  readonly hasRenderer: (name: string) => boolean;
}

export function uncoveredWarnings(coverage: Coverage): readonly string[] {
  const { spec, text, unselected, hasRenderer } = coverage;
  const { name, target, vars } = spec;
  const servers = unselected === undefined ? coverage.servers : [serverOf(unselected)];
  const sections = vars.has('upstream') ? nginxUpstreams(text) : haproxyBackends(text);
  const includes = sections
    .filter((section) => unselected === undefined && blocksIn(text, section).includes(name))
    .flatMap((section) =>
      section.body
        .filter(({ words }) => words[0] === 'include')
        .map(
          (line) =>
            `${quoted(section)} in ${target} has ${quoted(line)}, and servers in included files get requests even in maintenance; move any such server lines into the upstream, and adopt it again`,
        ),
    );
  const others = sections.flatMap((section) => {
    if (blocksIn(text, section).some(hasRenderer)) return [];
    const nodes = section.servers.flatMap((line) =>
      line.isReserve ? [] : onHostOf(line, servers, vars).map(({ node }) => node),
    );
    if (nodes.length === 0 || hasRenderer(ownerAt(text, section.at) ?? '')) return [];
    return { section, nodes: [...new Set(nodes)] };
  });
  const rest = others.slice(MAX_COMMANDS).map(({ section }) => quoted(section));
  return [
    ...includes,
    ...others
      .slice(0, MAX_COMMANDS)
      .map(
        ({ section, nodes }) =>
          `${quoted(section)} in ${target} is not adopted, so it sends requests to ${listed(nodes)} even in maintenance; ${adoptionAdvice(adoptCommand(coverage, section))} and any custom ${vars.has('upstream') ? '-set reload' : '-set check or reload'}`,
      ),
    ...(rest.length === 0 ? [] : [`the same applies to ${listed(rest)}`]),
  ];
}

/** The warnings for a member's drain, from the file as it is now. */
export async function uncoveredFor(
  member: MemberInfo,
  spec: RendererSpec,
  context: Pick<RenderContext, 'self' | 'facts' | 'specs'>,
): Promise<readonly string[]> {
  if (spec.block === undefined || !(spec.vars.has('adopted') || spec.vars.has('backend'))) return [];
  // The render reports a file that is unreadable.
  const file = await withTarget(spec.target, undefined, readTarget).catch(() => undefined);
  const filter = { ...spec.policy.filter, inService: false };
  const own = select([member], filter, context.self().name, context.facts().services).members;
  return uncoveredWarnings({
    spec,
    text: file?.bytes.toString('latin1') ?? '',
    servers: [...own, member].map(serverOf),
    unselected: own.length === 0 ? member : undefined,
    hasRenderer: (name) => context.specs().some((renderer) => renderer.name === name),
  });
}

/** Goes by the end markers, because the marker that begins a generated backend lies in the section above it. */
function blocksIn(text: string, { at, end }: Section): readonly string[] {
  return [...text.slice(at, end).matchAll(/^[ \t]*# END reeve (\S+)/gm)].map(([, name = '']) => name);
}

function adoptCommand(coverage: Coverage, section: Section): string {
  const { vars, target, template } = coverage.spec;
  const [program, option] = vars.has('upstream') ? ['nginx', 'upstream'] : ['haproxy', 'backend'];
  const title = unquoted(section.words[1]);
  const name = blocksIn(coverage.text, section)[0] ?? `${program}-${title.replace(/[^\w-]/g, '-')}`;
  return [
    `reeve recipe add ${program} -name ${shellWord(name)} -target ${shellWord(target)}`,
    `-set ${option}=${shellWord(title)}`,
    ...selectionFlags(coverage, section),
    ...(dirname(template) === '/etc/reeve' ? [] : [`-config-dir ${shellWord(dirname(template))}`]),
  ].join(' ');
}

function selectionFlags({ spec, servers, unselected }: Coverage, section: Section): readonly string[] {
  if (unselected !== undefined) return ['-tag KEY=VALUE'];
  const { provides } = spec.policy.filter;
  const ports = new Set(servers.flatMap(({ port }) => port ?? []));
  // A service or a `port` tag fixes the port, so a section with another port needs its own service.
  const needsService = ports.size > 0 && !section.servers.some(({ port = '' }) => ports.has(port));
  const service = needsService || provides === '*' ? 'SERVICE' : provides;
  return [
    ...[...(spec.tagPatterns ?? [])].map(([key, pattern]) => `-tag ${shellWord(key)}=${shellWord(pattern)}`),
    ...(service === undefined ? [] : [`-set provides=${service}`]),
  ];
}
