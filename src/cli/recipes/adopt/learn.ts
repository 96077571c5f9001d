import { joinWords, quoted, refusal, type ServerLine } from '../../../features/render/adopted/section.ts';
import type { Match } from './match.ts';
import type { Takeover } from './takeover.ts';

/** Derives one port and one set of options from the server lines that reeve takes over. */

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
        ? `Define a service with each host's port and use -set provides=SERVICE, or use -set port=${line.port} if all servers have that port. ${TAG_CONDITION} 'reeve tags -set port=${line.port}' on ${server?.node ?? 'that host'}`
        : `Correct the 'port' tag of ${server.node}, or define a service on port ${line.port} and use -set provides=SERVICE`,
    );
  }
  return port;
}

/**
 * Returns the options that the lines share. Refuses if they differ in more than cookies, IDs and the members' own weights.
 * @param weightPrefix the program's syntax before a weight
 */
export function learnOptions({ taken }: Omit<Takeover, 'server'>, weightPrefix: string): string | undefined {
  const first = taken[0]?.line;
  if (first === undefined) return undefined;
  const override = "or give all servers the same options with -set server='…'";
  const odd = taken.find(({ line }) => optionsKey(line) !== optionsKey(first));
  if (odd !== undefined) {
    throw refusal(
      `the options of ${quoted(first)} and ${quoted(odd.line)} differ, and reeve writes the same options for every server`,
      `Make them equal, put reeve's markers around the equal lines only, ${override}`,
    );
  }
  const weight = taken.find(({ server }) => server?.weight === undefined)?.line.weight;
  const changed = taken.filter(
    ({ line, server }) => (server?.weight ?? weight ?? '1') !== (line.weight ?? '1'),
  );
  if (changed.length > 0) {
    const steps = changed.map(
      ({ line, server }) => `'reeve tags -set weight=${line.weight ?? 1}' on ${server?.node ?? line.host}`,
    );
    throw refusal(
      `the weights differ, so the weight of ${changed.map(({ line }) => quoted(line)).join(', ')} would change`,
      `Define a service with each host's weight and use -set provides=SERVICE, ${override}. ${TAG_CONDITION} ${steps.join(', ')}`,
    );
  }
  return joinWords([...first.options, ...(weight === undefined ? [] : [weightPrefix + weight])]);
}

/** Ignores the order of the options, but keeps each number or path with the keyword before it. */
function optionsKey({ options, cookie }: ServerLine): string {
  return [
    ...options
      .join(' ')
      .split(/ (?=[a-z])/)
      .sort(),
    cookie === undefined,
  ].join(' ');
}
