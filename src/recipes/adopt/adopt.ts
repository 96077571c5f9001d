// Plans how a recipe takes over the server lines of an existing section. Writes nothing.

import { type Note, warning } from '../../base/notes.ts';
import { haproxyBackends } from '../../features/render/adopted/haproxy.ts';
import { ownerAt } from '../../features/render/adopted/lines.ts';
import { nginxUpstreams } from '../../features/render/adopted/nginx.ts';
import {
  type Findings,
  quoted,
  refusal,
  type Section,
  type ServerLine,
  unquoted,
} from '../../features/render/adopted/section.ts';
import { addressesOf, isListedIn } from '../../features/render/adopted/servers.ts';
import { type BlockSpec, splitAtBlock } from '../../features/render/file/block.ts';
import { backendFindings } from './haproxy-rules.ts';
import { learnOptions, learnPort } from './learn.ts';
import { indentAt, withLinesAt, withMarkers } from './markers.ts';
import { type Candidate, identitiesOf, type Match, matchLine, type Resolver } from './match.ts';
import { upstreamFindings } from './nginx-rules.ts';
import {
  type FoundLines,
  refuseConditional,
  refuseShift,
  rememberedVars,
  type SortedLines,
  sortLines,
} from './sort-lines.ts';
import { backupWarnings, loopbackFindings } from './static-lines.ts';

export const PROGRAMS = {
  haproxy: {
    option: 'backend',
    weightPrefix: 'weight ',
    sections: haproxyBackends,
    findings: backendFindings,
  },
  nginx: {
    option: 'upstream',
    weightPrefix: 'weight=',
    sections: nginxUpstreams,
    findings: upstreamFindings,
  },
} as const;

const MAX_SERVER_LINES = 10_000;
const MAX_NAMED_MEMBERS = 10;

export interface AdoptRequest {
  readonly program: keyof typeof PROGRAMS;
  /** The name under which the recipe is installed. */
  readonly name: string;
  readonly path: string;
  readonly text: string;
  readonly section: string;
  /** The options that the operator has set. */
  readonly chosen: ReadonlyMap<string, string>;
  /** The recipe's server options, which apply if the adoption finds no line to learn from. */
  readonly defaultOptions?: string | undefined;
  /** The variables of an earlier adoption in this file. */
  readonly earlier?: ReadonlyMap<string, string> | undefined;
  /** The saved copies of the file. */
  readonly copies?: readonly string[] | undefined;
  /** Returns undefined if no agent is running. */
  readonly candidates: () => Promise<readonly Candidate[] | undefined>;
  readonly untagged?: () => Promise<readonly Candidate[]>;
  readonly force?: boolean;
  readonly resolve: Resolver;
}

export interface Adoption extends Findings {
  /** The file with markers around the server lines. */
  readonly text: string;
}

export function markersOf(name: string): BlockSpec {
  return { begin: `# BEGIN reeve ${name}`, end: `# END reeve ${name}` };
}

/**
 * Returns undefined if the recipe must generate the section.
 * @throws CodedError `ERR_RECIPE_ADOPT`, or `ERR_RENDER_BLOCK` if the markers are damaged
 */
export async function planAdoption(request: AdoptRequest): Promise<Adoption | undefined> {
  const { name, path, text, earlier } = request;
  const markers = markersOf(name);
  const { before, inside, after } = splitAtBlock(path, text, markers);
  const hasMarkers = inside !== undefined;
  const isMarked = (at: number): boolean => at >= before.length && at < text.length - after.length;
  const section = findSection(request, hasMarkers ? before.length : undefined, isMarked);
  if (section === undefined) return undefined;
  const candidates = await request.candidates();
  const known = hasMarkers && earlier?.get('adopted') === request.section ? earlier : undefined;
  const resolve: Resolver = (host) =>
    request.resolve(host).then((now) => (now.length > 0 ? now : addressesOf(host, known)));
  const all = await Promise.all(section.servers.map((line) => matchLine(line, candidates ?? [], resolve)));
  const found = { text, all, isMarked: hasMarkers ? isMarked : undefined, known, candidates };
  const sorted = sortLines(found, request.force);
  const { taken, moved, kept } = sorted;
  if (!hasMarkers && taken.length === 0) throw noMatch(request, section, candidates);
  const { port, vars, notes } = learn(request, section, sorted, known);
  if (known !== undefined && request.force !== true) refuseConditional(taken, section, before.length);
  const others = new Set([...kept, ...moved].flatMap((match) => identitiesOf(match, port)));
  refuseDuplicate(taken, others, port);
  const first = (taken[0] ?? moved[0])?.line;
  const lines = (hasMarkers && known === undefined ? moved : taken).map(({ line }) => line);
  const below = text.length - after.length;
  const endMarker = text.lastIndexOf('\n', below - 2) + 1;
  const loopback = loopbackFindings(found, sorted, port, originalLines(request));
  const untagged = (await request.untagged?.()) ?? [];
  const details = lineNotes(
    found,
    sorted,
    await Promise.all(kept.map((match) => keptText(match, untagged, text))),
    (candidate) => isListedIn(others, candidate, port) || loopback.skipped.includes(candidate),
  );
  return {
    text: hasMarkers
      ? withLinesAt(text, lines, known ? endMarker : below)
      : withMarkers(text, lines, markers),
    vars: {
      ...vars,
      ...loopback.vars,
      adopted: request.section,
      indent: known?.get('indent') ?? (first === undefined ? '    ' : indentAt(text, first.at)),
      // The agent replaces this list at each render.
      others: [...others].join(' '),
      ...rememberedVars(found, sorted),
    },
    notes: [
      `reeve manages only the server lines of ${quoted(section)} (default port ${port})${details.length > 0 ? ':' : '.'}`,
      ...details,
      ...notes,
      ...loopback.notes,
      ...backupWarnings(sorted, request.program),
      'If configuration management writes this file, add both markers to its template.',
    ],
  };
}

/** A copy with markers may have lines that reeve has added, so it counts only if there is no other. */
function originalLines({ program, name, section, copies = [] }: AdoptRequest): readonly ServerLine[] {
  const unmarked = copies.filter((text) => !text.includes(markersOf(name).begin));
  return (unmarked.length > 0 ? unmarked : copies)
    .flatMap((text) => PROGRAMS[program].sections(text))
    .flatMap(({ words, servers }) => (unquoted(words[1]) === section ? servers : []));
}

/** Lines that reeve has written contain the members' own ports and weights, so they are not learned again. */
function learn(
  request: AdoptRequest,
  section: Section,
  { taken, moved }: SortedLines,
  known: AdoptRequest['earlier'],
): Findings & { readonly port: string } {
  const { text, chosen, force = false, defaultOptions = '' } = request;
  const program = PROGRAMS[request.program];
  const models = taken.length > 0 ? taken : moved.filter(({ line }) => !line.isReserve).slice(0, 1);
  const original = (option: string): string | undefined =>
    known?.get(`original_${option}`) ?? known?.get(option);
  const port = learnPort(models, chosen.get('port') ?? original('port')) ?? '80';
  const takeover = { text, section, taken, models, known, chosen, force, port };
  const server =
    chosen.get('server') ?? (known ? original('server') : learnOptions(models, program.weightPrefix));
  const { vars: learned, notes } = program.findings({ ...takeover, server: server ?? defaultOptions });
  if ('ids' in learned) refuseShift(moved, section);
  const vars: Record<string, string> = {
    ...Object.fromEntries(known ?? []),
    ...learned,
    ...(server !== undefined && { server }),
    port,
  };
  const changed = ['port', 'server'].filter((option) => known && vars[option] !== known.get(option));
  // The adopted lines are gone, so -reset needs a record of the values that a later -set replaced.
  for (const option of changed) vars[`original_${option}`] = original(option) ?? defaultOptions;
  const restored = changed
    .filter((option) => !chosen.has(option))
    .map((option) => `The option '${option}' returns to its earlier value '${vars[option]}'.`);
  return { port, vars, notes: [...restored, ...notes] };
}

function lineNotes(
  { all, isMarked, known, candidates }: FoundLines,
  { taken, moved, kept }: SortedLines,
  keptNotes: readonly string[],
  isStatic: (server: Candidate) => boolean,
): readonly Note[] {
  const listed = new Set(
    [...taken, ...all.filter(({ line }) => isMarked?.(line.at))].map((match) => match.server),
  );
  const rest = (candidates ?? []).filter((candidate) => candidate.isAlive && !listed.has(candidate));
  const isReserve = (candidate: Candidate): boolean => {
    const own = kept.filter(({ server }) => server === candidate);
    return own.length > 0 && own.every(({ line }) => line.isReserve);
  };
  const isBlind = candidates === undefined && known === undefined && taken.length > 0;
  return [
    ...taken.map(takenText),
    ...moved.map(
      ({ line }) =>
        `  moves ${quoted(line)} below the markers as a static line, because it matches no member`,
    ),
    ...keptNotes,
    ...rest.map((candidate) =>
      isStatic(candidate)
        ? `  skips ${candidate.name}, which has a line outside the markers${isReserve(candidate) ? '' : '; its drain fails while that line is active'}`
        : `  adds ${candidate.name} (${candidate.address}) while it is in service`,
    ),
    ...(isBlind
      ? [
          warning(
            'no-agent',
            'no agent answered, so all lines between the markers will be replaced by members. Move the lines of hosts without an agent below the markers.',
          ),
        ]
      : []),
  ];
}

function refuseDuplicate(taken: readonly Match[], others: ReadonlySet<string>, port: string): void {
  const twice = taken.find((match) => match.server !== undefined && isListedIn(others, match.server, port));
  if (twice !== undefined) {
    throw refusal(
      `another line has the address or the member name of ${quoted(twice.line)}, so that server would be listed twice`,
      'Remove or rename the other line',
    );
  }
}

async function keptText(kept: Match, untagged: readonly Candidate[], text: string): Promise<string> {
  const { line, server } = await matchLine(kept.line, untagged, async () => kept.addresses);
  if (!server || kept.server || line.isReserve || ownerAt(text, line.at)) return `  keeps ${quoted(line)}`;
  return `  keeps ${quoted(line)} as a static line: ${server.name} lacks the tag ${server.missingTag}`;
}

function takenText({ line, server }: Match): string {
  if (server === undefined) return `  replaces ${quoted(line)}, which is between the markers`;
  return `  adopts ${quoted(line)} as ${server.name}${line.host === server.address ? '' : ` (${server.address})`}${server.isAlive ? '' : ', which is listed again when it returns'}`;
}

/** Finds the operator's section, and checks that any markers, which start at `marker`, enclose only its server lines. */
function findSection(
  request: AdoptRequest,
  marker: number | undefined,
  isMarked: (at: number) => boolean,
): Section | undefined {
  const { name, path, text } = request;
  const { option, sections } = PROGRAMS[request.program];
  const all = sections(text);
  const named = all.filter(({ words }) => unquoted(words[1]) === request.section);
  const marked = all.find(({ at, end }) => marker !== undefined && at < marker && marker < end);
  const section = named.find((candidate) => candidate === marked) ?? named[0];
  if (named.some(({ at }) => isMarked(at))) return undefined;
  if (section === undefined) {
    if (request.earlier === undefined && !marked?.servers.some(({ at }) => isMarked(at))) return undefined;
    throw refusal(
      `${path} has no ${option} '${request.section}', and '${name}' is set up for the servers of an existing ${option}`,
      `Name that section with -set ${option}=NAME, or generate a new one under another -name`,
    );
  }
  const owner = ownerAt(text, section.at);
  if (owner !== undefined)
    throw refusal(
      `the recipe '${owner}' generates ${quoted(section)}`,
      `Use -name ${owner}, or another -set ${option}=NAME`,
    );
  if (section.servers.length > MAX_SERVER_LINES)
    throw refusal(`${quoted(section)} has more than ${MAX_SERVER_LINES} servers`, 'Split the section');
  if (marker === undefined) {
    if (named.length === 1) return section;
    throw refusal(`${path} has ${quoted(section)} more than once`, `To choose one, ${markerAdvice(name)}`);
  }
  if (section !== marked || isMarked(section.end)) {
    throw refusal(
      `the markers of '${name}' in ${path} are not inside ${quoted(section)}`,
      `Use another -name for this section, or move the markers around its server lines. If you added '${name}' for the wrong ${option}, run 'reeve recipe remove -now -clean ${name}' first`,
    );
  }
  const other = section.body.find(({ at, words }) => isMarked(at) && words[0] !== 'server');
  if (other === undefined) return section;
  throw refusal(
    `${quoted(other)} is between reeve's markers, and would be deleted`,
    'Move it outside the markers',
  );
}

function markerAdvice(name: string): string {
  const { begin, end } = markersOf(name);
  return `put the lines '${begin}' and '${end}' around the servers to replace`;
}

function noMatch(
  { name, text }: AdoptRequest,
  section: Section,
  candidates: readonly Candidate[] | undefined,
): Error {
  const owner = ownerAt(text, section.servers[0]?.at ?? 0);
  if (owner !== undefined)
    return refusal(`the recipe '${owner}' manages the servers of ${quoted(section)}`, `Use -name ${owner}`);
  if (candidates === undefined) {
    return refusal(
      `no running agent reads this configuration directory, or this user cannot access it, so the servers of ${quoted(section)} cannot be matched with members`,
      `Start the agent and join the cluster, use sudo, or ${markerAdvice(name)}`,
    );
  }
  const names = candidates
    .slice(0, MAX_NAMED_MEMBERS)
    .map((candidate) => `${candidate.name} at ${candidate.address}`);
  return refusal(
    `no active server line of ${quoted(section)} points to a selected member (${candidates.length} selected${names.map((member) => `; ${member}`).join('')})`,
    `Start agents on the servers and select them with -tag KEY=VALUE or -set provides=SERVICE, or ${markerAdvice(name)}`,
  );
}
