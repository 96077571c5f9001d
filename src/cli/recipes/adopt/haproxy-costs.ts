import { haproxySections } from '../../../features/render/adopted/haproxy.ts';
import { quoted, type Section, type Statement } from '../../../features/render/adopted/section.ts';
import { directivesOf, frontendDirectives, inheritedOptions, optionValue, setting } from './haproxy-scope.ts';

/** Warns about what each change of the server list, and the reload after it, costs in an HAProxy backend. */

const CHECK = /^(?:option (?:httpchk|external-check)|(?:http|tcp|external)-check) /;
const ROLE = /primary|master|leader|replica|slave|standby|active|writ|read-?only/i;

/** @param options the options that reeve writes on each server line */
export function changeCosts(
  sections: readonly Section[],
  section: Section,
  options: readonly string[],
): readonly string[] {
  const directives = directivesOf(sections, section);
  return [
    ...forgottenChecks(directives, [...inheritedOptions(directives, section.end), ...options]),
    ...emptiedTables(sections, [...section.body, ...frontendDirectives(sections, section)]),
    ...movedClients(directives),
  ];
}

/** Warns if HAProxy would ignore a new port for the server lines between the offsets `at` and `end`. */
export function restoredPorts(
  text: string,
  { at, end }: Pick<Statement, 'at' | 'end'>,
  port: string,
): readonly string[] {
  const sections = haproxySections(text);
  return sections
    .filter(({ servers }) => servers.some((line) => at <= line.at && line.at < end && line.port !== port))
    .filter((section) => loadsState(directivesOf(sections, section)))
    .map(
      (section) =>
        `Warning: ${quoted(section)} loads a server state file, from which HAProxy restores each server's old port at every reload. To move a server to port ${port}, send 'set server ${section.words[1]}/NAME addr ADDRESS port ${port}' to HAProxy's admin socket. Alternatively, reload the new file once with 'load-server-state-from-file none'.`,
    );
}

function loadsState(directives: readonly Statement[]): boolean {
  return / (?:global|local)$/.test(setting(directives, 'load-server-state-from-file'));
}

function forgottenChecks(directives: readonly Statement[], options: readonly string[]): readonly string[] {
  const isOn = (option: string): boolean => options.lastIndexOf(option) > options.lastIndexOf(`no-${option}`);
  if (!isOn('check') && !isOn('agent-check')) return [];
  if (optionValue(options, 'init-state')?.endsWith('down')) return [];
  if (loadsState(directives)) return [];
  const checks = directives.map(({ words }) => `${words.join(' ')} `).filter((line) => CHECK.test(line));
  // With an ordinary health check, a dead server only costs a retry.
  const asksForRole =
    checks.some((line) => ROLE.test(line)) ||
    (setting(directives, 'mode') !== 'mode http' &&
      (checks.length > 0 || options.includes('port') || isOn('agent-check')));
  if (!asksForRole) return [];
  return [
    "Warning: each change of the list reloads HAProxy, which then treats all servers as up until it has checked them. If the check finds a database's primary, connections reach replicas meanwhile. " +
      "Add 'server-state-file /var/lib/haproxy/state' to 'global' and 'load-server-state-from-file global' to this section. " +
      `Then use '-set reload=/usr/local/sbin/reload-haproxy', with a shell script at that path that runs "echo 'show servers state' | socat stdio STATS_SOCKET > /var/lib/haproxy/state; systemctl try-reload-or-restart haproxy". ` +
      "A server that joins or returns still starts as up, unless you set 'default-server init-state down' (HAProxy 3.1 or newer).",
  ];
}

function emptiedTables(sections: readonly Section[], directives: readonly Statement[]): readonly string[] {
  const named = new Set(directives.flatMap(({ words }) => optionValue(words, 'table') ?? []));
  const shared = sections.filter(({ words }) => named.has(words[1] ?? '')).flatMap(({ body }) => body);
  const tables = [...directives, ...shared].filter(
    ({ words }) => words[0] === 'stick-table' && !words.includes('peers'),
  );
  return [...new Set(tables.map(quoted))].map(
    (table) =>
      `Warning: each change of the list reloads HAProxy, which empties ${table}, so its sticky sessions and counters are lost. Append 'peers local' to that line, and add a section 'peers local' with the line 'peer HOSTNAME 127.0.0.1:10000', using this host's name.`,
  );
}

function movedClients(directives: readonly Statement[]): readonly string[] {
  const balance = setting(directives, 'balance');
  if (balance === 'balance first')
    return [
      "Warning: 'balance first' depends on the order of the servers, which reeve sorts by member name.",
    ];
  const isHash = /^balance (?:source|uri|url_param|hdr|rdp-cookie|hash)\b/.test(balance);
  if (!isHash || setting(directives, 'hash-type').includes('consistent')) return [];
  return [
    `Warning: with '${balance}', each change of the list or its order also moves clients of the other servers. Add 'hash-type consistent' to the section, which moves them once, and repeat this command.`,
  ];
}
