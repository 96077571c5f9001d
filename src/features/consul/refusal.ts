import type { Refusal } from '../../servers/http/reply.ts';

/** A request that gets an error response. */
export class RefusalError extends Error {
  readonly refusal: Refusal;

  /** @param reason the name of the counter that the refusal increments */
  constructor(status: number, reason: string, error: string) {
    super(error);
    this.refusal = { status, reason, error };
  }
}

const NO_LOCKS =
  "reeve has no sessions, locks or transactions. To run something on one host only, define a duty ('reeve duty')";

/** What to use instead of each part of Consul's API. The first match applies. */
const ALTERNATIVES: readonly (readonly [request: RegExp, advice: string])[] = [
  [/\/v1\/(?:session|txn)\b/, NO_LOCKS],
  [/\/v1\/kv\b/, `Change a key with 'reeve setting set' or 'reeve setting delete'. ${NO_LOCKS}`],
  [/\/v1\/agent\/(?:service\/)?maintenance/, "Use 'reeve maint'"],
  [
    /\/v1\/(?:agent\/(?:service|check)|catalog)\/(?:de)?register/,
    "Turn off the client's registration. Define services and checks in the agent's configuration, or use 'reeve services register'",
  ],
  [
    /\/v1\/agent\/check\//,
    "reeve has no TTL checks. Define an HTTP, TCP or command check in the agent's configuration",
  ],
  [/\/v1\/agent\/(?:join|leave|force-leave|reload|monitor)\b/, 'Use the reeve command of the same name'],
  [/\/v1\/agent\/(?:health\/)?service\//, 'Use /v1/agent/services or /v1/health/service/NAME'],
  [/\/v1\/agent\/metrics/, 'Use /metrics at http_addr'],
  [/\/v1\/event\b/, "Use 'reeve event' and an event handler"],
  [/\/v1\/coordinate\b/, "Use the parameter 'near', or 'reeve rtt'"],
  [/\/v1\/query\b/, "reeve has no prepared queries. Use /v1/health/service/NAME with 'passing' and 'near'"],
  [/\/v1\/acl\b/, 'reeve has no ACLs. Set http_token_file to require a token'],
  [/\/v1\/(?:status|operator|snapshot)\b/, 'reeve has no servers and no Raft. Use /v1/agent/members'],
  [
    /\/connect\b|\/v1\/(?:config|discovery-chain)\b/,
    'reeve has no service mesh. Turn off Connect in the client, and use /v1/health/service/NAME',
  ],
];

const SUPPORTED =
  "This read-only API serves GET for /v1/catalog, /v1/health, /v1/kv, /v1/agent/{self,members,services,checks} and /v1/status/leader; see 'Migrating from Consul' in the manual";

/** The status is 501, because some clients read 404 as an empty result, and ignore 405. */
export function unsupported(method: string, path: string): RefusalError {
  const [, advice = SUPPORTED] = ALTERNATIVES.find(([pattern]) => pattern.test(path)) ?? [];
  return new RefusalError(501, 'unsupported', `reeve does not support ${method} ${path}. ${advice}.`);
}

export function unsupportedParameter(name: string, path: string, supported: readonly string[]): RefusalError {
  const advice =
    supported.length === 0
      ? 'Remove the parameter'
      : `Remove the parameter, and select with these instead: ${supported.join(', ')}`;
  return new RefusalError(
    400,
    'unsupported',
    `reeve does not support the parameter '${name}' for ${path}. ${advice}.`,
  );
}

export function invalid(text: string): RefusalError {
  return new RefusalError(400, 'invalid', text);
}
