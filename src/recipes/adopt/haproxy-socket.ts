// Decides whether an adopted backend is updated through HAProxy's admin socket, because a reload would lose its checks.

import { dirname } from 'node:path';
import { listed } from '../../base/format.ts';
import { type Note, warning } from '../../base/notes.ts';
import { haproxySections } from '../../features/render/adopted/haproxy.ts';
import {
  directivesOf,
  inheritedOptions,
  optionValue,
  setting,
} from '../../features/render/adopted/haproxy-scope.ts';
import { type Statement, unquoted } from '../../features/render/adopted/section.ts';
import { loadsState } from './haproxy-costs.ts';

const APPLICATION_CHECK = '(?:option (?:httpchk|smtpchk|ssl-hello-chk|[a-z]+-check)|(?:http|tcp)-check)';
const ROLE = /primary|master|leader|writ|read.?only/i;
/** How long the script lets a removal wait for the first check of a returning server. */
const MAX_PROBATION_WAIT_MS = 10_000;
const UNIT_MS: Readonly<Record<string, number>> = {
  us: 0.001,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

export interface SocketRequest {
  readonly text: string;
  readonly backend: string;
  /** The options that reeve writes on each server line. */
  readonly server: string;
  /** The path of the installed socket script. */
  readonly script: string;
  readonly reload: string;
  /** False if the operator or an earlier adoption has decided the reload command. */
  readonly mayWrap: boolean;
  /** True if socat or Perl is installed. */
  readonly hasClient: boolean;
  /** The other recipes in the file that reload HAProxy without the script. */
  readonly reloaders: readonly string[];
  /** The other recipes in the file that use the script. Any plain reload would discard the check results that they keep. */
  readonly scripted: readonly string[];
}

type ReloadRequest = Pick<SocketRequest, 'backend' | 'script' | 'reload' | 'scripted'>;

interface SocketPlan {
  /** True if the script must be put before the reload command. */
  readonly wraps: boolean;
  readonly notes: readonly Note[];
}

type HasOption = (option: string) => boolean;

export function planSocket(request: SocketRequest): SocketPlan {
  const { text, backend, server, script, reload, mayWrap, reloaders, scripted } = request;
  const sections = haproxySections(text);
  const section = sections.find(
    ({ words: [kind, name] }) => (kind === 'backend' || kind === 'listen') && unquoted(name) === backend,
  );
  if (section === undefined || reload === '') return { wraps: false, notes: [] };
  const directives = directivesOf(sections, section);
  const options = [...inheritedOptions(directives, section.end), ...server.split(' ')];
  const has: HasOption = (option) => options.lastIndexOf(option) > options.lastIndexOf(`no-${option}`);
  // With a plain check, a dead server only costs a retry.
  const isPlain =
    setting(directives, APPLICATION_CHECK) === '' &&
    !['port', 'slowstart', 'on-marked-down', 'healthcheck', 'init-state'].some(has);
  const needsScript = has('agent-check') || (!isPlain && has('check'));
  const slowChecks = has('check') ? slowCheckWarnings(optionValue(options, 'inter')) : [];
  if (!needsScript && scripted.length === 0)
    return { wraps: false, notes: isWrapped(request) ? slowChecks : [] };
  const global = sections.filter(({ words }) => words[0] === 'global').flatMap(({ body }) => body);
  const fixes = obstacleFixes(request, global, directives, has);
  if (fixes.length === 0 && (mayWrap || isWrapped(request))) {
    const notes = [
      socketNote(directives),
      ...slowChecks,
      ...promotionWarnings(directives, has),
      ...manualStateWarnings(scripted),
      ...reloaders.map((other) =>
        warning(
          'other-reloader',
          `the recipe '${other}' reloads the same HAProxy, which then treats all servers as up until it has checked them. Add that recipe again with -set reload='${dirname(script)}/${other}.sh BACKEND COMMAND', using its backend and its present reload command.`,
        ),
      ),
    ];
    return { wraps: mayWrap, notes };
  }
  const cost = reloadWarning(request, reloadCosts(directives, has), fixes);
  return { wraps: false, notes: [cost, ...manualStateWarnings(scripted)] };
}

/** A generated backend keeps its reload command, so its warnings concern only the other recipes in the file. */
export function generatedSocketNotes(request: ReloadRequest): readonly Note[] {
  if (request.scripted.length === 0 || request.reload === '') return [];
  return [
    ...(isWrapped(request)
      ? []
      : [
          reloadWarning(
            request,
            reloadCosts([], () => false),
            [],
          ),
        ]),
    ...manualStateWarnings(request.scripted),
  ];
}

function isWrapped({ reload, script }: ReloadRequest): boolean {
  return reload.split(' ').includes(script);
}

function isSticky(directives: readonly Statement[]): boolean {
  return setting(directives, '(?:cookie|stick|use-server|persist)(?!-)') !== '';
}

function socketNote(directives: readonly Statement[]): string {
  return isSticky(directives) && setting(directives, '(?:no )?option persist') === 'option persist'
    ? "Servers leave and return by a reload, because 'option persist' sends sticky clients even to a server in maintenance. Failed and returning servers are then marked as down through HAProxy's admin socket."
    : "Servers leave and return through HAProxy's admin socket, which keeps its check results. A new member still needs a reload.";
}

function slowCheckWarnings(inter = ''): readonly Note[] {
  const [, count = 0, unit = ''] = /^(\d+)([a-z]*)$/.exec(inter) ?? [];
  if (Number(count) * (UNIT_MS[unit] ?? 1) < MAX_PROBATION_WAIT_MS) return [];
  return [
    warning(
      'slow-check',
      `a returning server gets no traffic until its next check, which takes up to ${count}${unit || 'ms'}, so a rolling deploy can take out several servers at once. Keep 'inter' below 10 s.`,
    ),
  ];
}

function recipesNamed(names: readonly string[]): string {
  return `the recipe${names.length > 1 ? 's' : ''} ${listed(names.map((name) => `'${name}'`))}`;
}

/** After a reload, each script restores the operator's settings only in its own backend. */
function manualStateWarnings(scripted: readonly string[]): readonly Note[] {
  if (scripted.length === 0) return [];
  return [
    warning(
      'manual-state',
      `this recipe shares HAProxy with ${recipesNamed(scripted)}. A reload by one recipe, such as for a new member or for a drain with 'option persist', discards any drain, maintenance or weight that you set on the socket in the other backends.`,
      `To keep a host out of service, run 'reeve maint on' on it instead.`,
    ),
  ];
}

function reloadWarning(request: ReloadRequest, costs: string, obstacles: readonly string[]): Note {
  const { backend, script, reload, scripted } = request;
  const repeat = `repeat this command with -set reload='${script} ${backend} ${reload}'`;
  const fixes = isWrapped(request) ? obstacles : [...obstacles, repeat];
  const others = scripted.length === 0 ? '' : ` This also affects the servers of ${recipesNamed(scripted)}.`;
  return warning(
    'reload-cost',
    `${costs}${others} To use HAProxy's admin socket instead, ${fixes.join(', and ')}.`,
  );
}

/** A check that finds a database's primary leaves one server up, so its removal leaves none to retry. */
function promotionWarnings(directives: readonly Statement[], has: HasOption): readonly Note[] {
  const asksForRole =
    directives.some((directive) =>
      ROLE.test(setting([directive], `(?:${APPLICATION_CHECK}|external-check)`)),
    ) ||
    (setting(directives, 'mode') !== 'mode http' && (has('port') || has('on-marked-down')));
  if (!asksForRole) return [];
  return [
    warning(
      'database-promotion',
      "if only a database's primary passes this check, new connections fail from its removal until a replica is up. With static lines, HAProxy's retries can bridge a promotion that takes only a few seconds. Let the clients retry failed connections.",
    ),
  ];
}

/** What the operator must change before the script can keep the backend's state. */
function obstacleFixes(
  { hasClient }: SocketRequest,
  global: readonly Statement[],
  directives: readonly Statement[],
  has: HasOption,
): string[] {
  return [
    setting(global, 'stats socket (?:unix@)?/.* level admin') === '' &&
      "add 'stats socket /run/haproxy.sock mode 600 level admin' to 'global' in this file",
    !hasClient && 'install socat or Perl',
    setting(global, 'nbproc') !== '' && "remove 'nbproc' (the socket reaches only one process)",
    loadsState(directives) &&
      "set 'load-server-state-from-file none' in this section (a state file would keep a returning server disabled)",
    has('agent-check') &&
      "replace 'agent-check' with a reeve check on each server (its answer could undo a drain)",
    isSticky(directives) &&
      has('on-marked-down') &&
      "remove either 'on-marked-down' or the stickiness (with both, a drain would close open sessions)",
  ].filter((fix) => fix !== false);
}

function reloadCosts(directives: readonly Statement[], has: HasOption): string {
  const servers = loadsState(directives) ? 'returning servers' : 'all servers';
  return [
    `each change of the list reloads HAProxy, which then treats ${servers} as up until it has checked them.`,
    "Meanwhile, requests can reach a host that is still starting, or a database's replica.",
    ...(has('slowstart') ? ["A returning server skips its 'slowstart'."] : []),
    ...(has('on-marked-down') ? ["Sessions to a lost server can hang, despite 'on-marked-down'."] : []),
  ].join(' ');
}
