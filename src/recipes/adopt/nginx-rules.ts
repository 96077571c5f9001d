// The directives around an nginx server list that affect how the list may be written.

import { type Findings, quoted, unquoted } from '../../features/render/adopted/section.ts';
import { copiedHostOptions, optionChanges } from './learn.ts';
import { hashCosts } from './nginx-costs.ts';
import { addressChanges, type RoutingChange, refuseOrWarn } from './routing.ts';
import type { Takeover } from './takeover.ts';

export function upstreamFindings(takeover: Takeover): Findings {
  const { text, section, taken, force } = takeover;
  const changes = [...addressChanges(taken, 'all'), ...optionChanges(takeover), ...copiedOptions(takeover)];
  const warnings = refuseOrWarn(changes, force);
  return { vars: {}, notes: [...warnings, ...hashCosts(section, taken), ...nginxAdvice(text)] };
}

/** The IDs of a server in sticky sessions. `sid` is Angie's name for `route`. */
function routes(words: readonly string[]): readonly string[] {
  return words.map(unquoted).filter((word) => /^(?:route|sid)=/.test(word));
}

/** Finds the options of one server that every member would get. An existing adoption that has them gets only a warning. */
function copiedOptions(takeover: Takeover): readonly RoutingChange[] {
  const { models, known, chosen, server } = takeover;
  if (chosen.has('server')) return [];
  const words = server.split(' ').map(unquoted);
  const drains = words.filter((word) => word === 'drain');
  const choose = "choose the options of all servers with -set server='…'";
  if (known !== undefined) {
    return [...routes(words), ...drains].map((option) => ({
      problem: `every adopted server gets '${option}', which is meant for a single server`,
      fix: `To remove it, ${choose}`,
      isTolerated: true,
    }));
  }
  const line = models[0]?.line;
  const fix = `Remove the option, or ${choose}`;
  const copied = copiedHostOptions(takeover, routes, fix);
  if (line === undefined || drains.length === 0) return copied;
  // Even if several lines have 'drain', it does not suit the members that join later.
  return [
    ...copied,
    {
      problem: `'drain' in ${quoted(line)} would be copied to every other server, so no member would get new sessions`,
      fix,
    },
  ];
}

/** nginx retries on another server by default, but waits 60 seconds for a host that does not respond. */
function nginxAdvice(text: string): readonly string[] {
  const has = (pattern: string): boolean => new RegExp(`^[^#\\n]*${pattern}`, 'm').test(text);
  const changes = [
    ...(has('_connect_timeout') ? [] : ["set 'proxy_connect_timeout 2s;' beside proxy_pass"]),
    ...(has('_next_upstream\\s+off') ? ["remove 'proxy_next_upstream off;'"] : []),
  ];
  return changes.map((change) => `To send requests for a dead server to another one promptly, ${change}.`);
}
