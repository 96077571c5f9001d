import type { Findings } from '../../../features/render/adopted/section.ts';
import { optionChanges } from './learn.ts';
import { hashCosts } from './nginx-costs.ts';
import { addressChanges, refuseOrWarn } from './routing.ts';
import type { Takeover } from './takeover.ts';

/** The directives around an nginx server list that affect how the list may be written. */

export function upstreamFindings(takeover: Takeover): Findings {
  const { text, section, taken, force } = takeover;
  const warnings = refuseOrWarn([...addressChanges(taken, 'all'), ...optionChanges(takeover)], force);
  return { vars: {}, notes: [...warnings, ...hashCosts(section, taken), ...nginxAdvice(text)] };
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
