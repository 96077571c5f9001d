// Derives one port and one set of options from the server lines that reeve takes over.

import { ownerAt } from '../../features/render/adopted/lines.ts';
import {
  joinWords,
  optionSet,
  quoted,
  refusal,
  type ServerLine,
  unquoted,
} from '../../features/render/adopted/section.ts';
import type { Match } from './match.ts';
import type { RoutingChange } from './routing.ts';
import type { Takeover } from './takeover.ts';

const WEIGHT = /(?:^| )weight[ =]+(\S+)/g;
const TAG_CONDITION =
  'A tag affects every backend that selects the member by role; if this is the only one, you can instead run';

/** Returns the port for members that have none of their own. Refuses if the port of a server would change. */
export function learnPort(taken: readonly Match[], chosen: string | undefined): string | undefined {
  const port = chosen ?? (taken.find(({ server }) => server?.port === undefined) ?? taken[0])?.line.port;
  const seen = new Set<string>();
  for (const { line, server } of taken) {
    if (server === undefined && chosen !== undefined) continue;
    if (line.port === undefined)
      throw refusal(
        `${quoted(line)} has no fixed port, and reeve would give it one`,
        'Write the port in that line',
      );
    if (server !== undefined && seen.has(server.name)) {
      throw refusal(
        `${quoted(line)} is a second line for ${server.name}, which reeve would list only once`,
        "Define a service instance for each port and use -set provides=SERVICE, or put reeve's markers around one line per member",
      );
    }
    if (server !== undefined) seen.add(server.name);
    const next = server?.port ?? port;
    if (Number(next) === Number(line.port)) continue;
    throw refusal(
      `the port of ${quoted(line)} would change from ${line.port} to ${next}`,
      server?.port === undefined
        ? `Define a service with each host's port and use -set provides=SERVICE, or use -set port=${line.port} if all servers have that port. ${TAG_CONDITION} 'reeve tags -save -set port=${line.port}' on ${server?.node ?? 'that host'}`
        : `Correct the 'port' tag of ${server.node}, or define a service on port ${line.port} and use -set provides=SERVICE`,
    );
  }
  return port;
}

/**
 * Returns the options that the lines share. Refuses if they differ in more than cookies, IDs and weights.
 * @param weightPrefix the program's syntax before a weight
 */
export function learnOptions(taken: readonly Match[], weightPrefix: string): string | undefined {
  const first = taken[0]?.line;
  if (first === undefined) return undefined;
  const odd = taken.find(({ line }) => optionsKey(line) !== optionsKey(first));
  if (odd !== undefined) {
    throw refusal(
      `the options of ${quoted(first)} and ${quoted(odd.line)} differ, and reeve writes the same options for every server`,
      "Make them equal, put reeve's markers around the equal lines only, or give all servers the same options with -set server='…'",
    );
  }
  const weight = taken.find(({ server }) => server?.weight === undefined)?.line.weight;
  return joinWords([...first.options, ...(weight === undefined ? [] : [weightPrefix + weight])]);
}

/**
 * Compares the weight and the options of each line with those that reeve will write.
 * @param inherited returns the options that the file gives to a server at an offset
 */
export function optionChanges(
  { text, section, taken, chosen, server: options }: Takeover,
  inherited: (at: number) => readonly string[] = () => [],
): readonly RoutingChange[] {
  const marker = text.slice(0, section.end).indexOf('# BEGIN reeve ', section.at);
  const blockAt = marker === -1 ? (taken[0]?.line.at ?? 0) : marker;
  const next = joinWords(inherited(blockAt)).concat(' ', options);
  // For a line that joins an existing block, -set server may date from the first adoption.
  const isRequested = ({ at }: ServerLine): boolean =>
    chosen.has('server') && (marker === -1 || ownerAt(text, at) !== undefined);
  const lines = taken.map(({ line, server }) => {
    const present = joinWords([...inherited(line.at), ...line.options]);
    return {
      line,
      server,
      present,
      from: unquoted(line.weight ?? weightIn(present)),
      to: server?.weight ?? weightIn(next),
    };
  });
  const changes: RoutingChange[] = [];
  const weights = lines.filter(({ from, to }) => from !== to);
  if (weights.length > 0) {
    const steps = weights.map(
      ({ line, server, from }) => `'reeve tags -save -set weight=${from}' on ${server?.node ?? line.host}`,
    );
    changes.push({
      problem: weights
        .map(({ line, from, to }) => `the weight of ${quoted(line)} would change from ${from} to ${to}`)
        .join(', and '),
      fix: `Define a service with each host's weight and use -set provides=SERVICE. ${TAG_CONDITION} ${steps.join(', ')}`,
      isTolerated: weights.every(({ line, server }) => isRequested(line) && server?.weight === undefined),
    });
  }
  const key = (words: string): string => optionSet(words.replace(WEIGHT, ''));
  const odd = lines.find(({ line, present }) => !isRequested(line) && key(present) !== key(next));
  if (odd !== undefined) {
    changes.push({
      problem: `the options of ${quoted(odd.line)} would change to '${next.trim()}', which the adopted servers have`,
      fix: "Give that line the same options, or change them for all servers with -set server='…'",
    });
  }
  return changes;
}

/**
 * An option that the lines of two hosts share, such as the name in a common certificate, does not name one host.
 * @param hostOptions returns those of a line's options that can name one host
 */
export function copiedHostOptions(
  { section, models, chosen, server }: Takeover,
  hostOptions: (words: readonly string[]) => readonly string[],
  fix: string,
): readonly RoutingChange[] {
  const line = models[0]?.line;
  if (line === undefined || chosen.has('server')) return [];
  const shared = section.servers.flatMap(({ host, options }) =>
    host === line.host ? [] : hostOptions(options),
  );
  return hostOptions(server.split(' '))
    .filter((option) => !shared.includes(option))
    .map((option) => ({
      problem: `'${option}' in ${quoted(line)} names one host, and would be copied to every other server`,
      fix,
    }));
}

function weightIn(options: string): string {
  return unquoted([...options.matchAll(WEIGHT)].at(-1)?.[1] ?? '1');
}

function optionsKey({ options, cookie }: ServerLine): string {
  return `${optionSet(options.join(' '))} ${cookie === undefined}`;
}
