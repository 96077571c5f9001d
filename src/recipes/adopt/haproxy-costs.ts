// Warns about what each change of the server list, and the reload after it, costs in an HAProxy backend.

import { type Note, warning } from '../../base/notes.ts';
import { haproxySections } from '../../features/render/adopted/haproxy.ts';
import {
  directivesOf,
  frontendDirectives,
  optionValue,
  setting,
} from '../../features/render/adopted/haproxy-scope.ts';
import { quoted, type Section, type Statement } from '../../features/render/adopted/section.ts';

export function changeCosts(sections: readonly Section[], section: Section): readonly Note[] {
  const directives = directivesOf(sections, section);
  return [
    ...emptiedTables(sections, [...section.body, ...frontendDirectives(sections, section)]),
    ...movedClients(directives),
  ];
}

/** Warns if HAProxy would ignore a new port for the server lines between the offsets `at` and `end`. */
export function restoredPorts(
  text: string,
  { at, end }: Pick<Statement, 'at' | 'end'>,
  port: string,
): readonly Note[] {
  const sections = haproxySections(text);
  return sections
    .filter(({ servers }) => servers.some((line) => at <= line.at && line.at < end && line.port !== port))
    .filter((section) => loadsState(directivesOf(sections, section)))
    .map((section) =>
      warning(
        'restored-ports',
        `${quoted(section)} loads a server state file, from which HAProxy restores each server's old port at every reload.`,
        `To move a server to port ${port}, send 'set server ${section.words[1]}/NAME addr ADDRESS port ${port}' to HAProxy's admin socket. Alternatively, reload the new file once with 'load-server-state-from-file none'.`,
      ),
    );
}

export function loadsState(directives: readonly Statement[]): boolean {
  return / (?:global|local)$/.test(setting(directives, 'load-server-state-from-file'));
}

function emptiedTables(sections: readonly Section[], directives: readonly Statement[]): readonly Note[] {
  const named = new Set(directives.flatMap(({ words }) => optionValue(words, 'table') ?? []));
  const shared = sections.filter(({ words }) => named.has(words[1] ?? '')).flatMap(({ body }) => body);
  const tables = [...directives, ...shared].filter(
    ({ words }) => words[0] === 'stick-table' && !words.includes('peers'),
  );
  const advice = directives.some(({ words }) => words[0] === 'stick')
    ? "If this backend does not use the socket script yet, start with that (docs/load-balancers.md): it spreads a removed server's clients, whereas a reload with peers sends them all to one server. To keep the table across reloads, append"
    : 'Append';
  return [...new Set(tables.map(quoted))].map((table) =>
    warning(
      'emptied-table',
      `a change of the list can reload HAProxy, which empties ${table}, so its sticky sessions and counters are lost. ${advice} 'peers local' to that line, and add a section 'peers local' with the line 'peer HOSTNAME 127.0.0.1:10000', using this host's name.`,
    ),
  );
}

function movedClients(directives: readonly Statement[]): readonly Note[] {
  const balance = setting(directives, 'balance');
  if (balance === 'balance first')
    return [
      warning(
        'server-order',
        "'balance first' depends on the order of the servers, which reeve sorts by member name.",
      ),
    ];
  const isHash = /^balance (?:source|uri|url_param|hdr|rdp-cookie|hash)\b/.test(balance);
  if (!isHash || setting(directives, 'hash-type').includes('consistent')) return [];
  return [
    warning(
      'moved-clients',
      `with '${balance}', each change of the list or its order also moves clients of the other servers. Add 'hash-type consistent' to the section, which moves them once, and repeat this command.`,
    ),
  ];
}
