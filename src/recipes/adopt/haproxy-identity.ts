// Finds HAProxy configuration that depends on which host a server line stands for.

import { anyOf } from '../../base/regexp.ts';
import {
  directivesOf,
  frontendDirectives,
  optionValue,
} from '../../features/render/adopted/haproxy-scope.ts';
import { quoted, type Section, type Statement } from '../../features/render/adopted/section.ts';
import type { Match } from './match.ts';
import type { RoutingChange } from './routing.ts';

const HOST_OPTIONS = ['addr', 'agent-addr', 'sni', 'check-sni', 'verifyhost', 'redir'];

/** Matches a directive that uses the server's name, which is `%s` in a format string. */
const SERVER_NAME_USE = new RegExp(
  anyOf(
    '^http-send-name-header ', // http-send-name-header X-Server
    String.raw`(?<![\w.])srv_name\b`, // %[srv_name], but not the variable txn.srv_name
    String.raw`^http-(?:after-)?response .*%(?:\{[^}]*\})?s\b`, // http-response set-header X-Server %s, or %{+Q}s
  ),
);

/** Names in logs do not affect requests. */
function usesServerName({ words }: Statement): boolean {
  const line = words.join(' ');
  if (/^(?:error-)?log-format/.test(line)) return false;
  return SERVER_NAME_USE.test(line);
}

export function nameChanges(
  sections: readonly Section[],
  section: Section,
  taken: readonly Match[],
): readonly RoutingChange[] {
  const renamed = taken.find(({ line, server }) => line.name !== server?.name);
  const use = [
    ...directivesOf(sections, section),
    ...frontendDirectives(sections, section).filter(({ words }) => words[0] !== 'http-send-name-header'),
  ].find(usesServerName);
  if (renamed === undefined || use === undefined) return [];
  const { line, server } = renamed;
  return [
    {
      problem: `${quoted(use)} depends on the server's name, which would change from ${line.name} to ${server?.name ?? "a member's name"}`,
      fix: `Name each member after its server (-node=${line.name}), or rename the servers in the file once nothing needs the old names`,
      isTolerated: server === undefined,
    },
  ];
}

/** Reports each server line that has a `cookie` option. Call this if the recipe writes its server lines without cookies. */
export function lostCookies(taken: readonly Match[]): readonly RoutingChange[] {
  return taken
    .filter(({ line }) => line.cookie !== undefined)
    .map(({ line }) => ({
      problem: `${quoted(line)} would lose its cookie and its sticky sessions, because the adopted servers have no cookies`,
      fix: "Run 'reeve recipe remove -now -clean' for this recipe, give every server a cookie, and add the recipe again",
    }));
}

/** Returns the options that name one host, with their values. */
export function hostOptions(words: readonly string[]): readonly string[] {
  return HOST_OPTIONS.flatMap((option) => {
    const value = optionValue(words, option);
    return value === undefined || (option === 'sni' && !value.startsWith('str(')) ? [] : `${option} ${value}`;
  });
}
