// Requests and records for the services of the agent's own host: registration and maintenance.

import { MAINT_RECORD } from './maintenance.ts';
import * as s from './schema.ts';

/** A request to register a service at run time. An absent field has the same default as in the configuration. */
export const REGISTER_REQUEST = s.request({
  name: s.text,
  /** Defaults to `name`. */
  id: s.optional(s.text),
  port: s.count,
  address: s.optional(s.text),
  tags: s.optional(s.texts),
  weight: s.optional(s.count),
  /** The same as `"fallback": false`. The field is negated, because RPC reads an absent flag as false. */
  noFallback: s.optional(s.flag),
  /** The names of checks from the agent's configuration. */
  checks: s.optional(s.texts),
  /**
   * The target of a new check: a URL in `checkHttp`, or `host:port` in `checkTcp`. The check is removed together with
   * the registration.
   */
  checkHttp: s.optional(s.text),
  checkTcp: s.optional(s.text),
  checkIntervalMs: s.optional(s.duration),
  /** The registration expires after this duration unless the request is repeated. */
  ttlMs: s.optional(s.duration),
});
export type RegisterRequest = s.Infer<typeof REGISTER_REQUEST>;

export const REGISTRATION_RECORD = s.object({
  node: s.text,
  id: s.text,
  /** `renewed` means that an identical registration already existed. */
  outcome: s.oneOf(['registered', 'updated', 'renewed', 'deregistered']),
  expires: s.optional(s.time),
  /** Additional messages for the operator. */
  notes: s.texts,
});
export type RegistrationRecord = s.Infer<typeof REGISTRATION_RECORD>;

/**
 * The query that asks another member to start or end the maintenance of a service. The query for host maintenance
 * is separate, so that no request for a service can drain the whole host.
 */
export const SERVICE_MAINT_QUERY = 'reeve:service-maint';

/** A `MaintRequest` with an additional `service` field. */
export const SERVICE_MAINT_REQUEST = s.request({
  /** A service name or an instance ID. A name selects all instances of that service on the host. */
  service: s.text,
  on: s.flag,
  reason: s.text,
  by: s.text,
  forMs: s.duration,
});
export type ServiceMaintRequest = s.Infer<typeof SERVICE_MAINT_REQUEST>;

const LOCAL_SERVICE_RECORD = s.object({
  id: s.text,
  name: s.text,
  source: s.oneOf(['configuration', 'registration']),
  checks: s.texts,
  /** Explains which check of the service is not passing. The text never contains the output of the check. */
  check_problem: s.optional(s.text),
  /** When the registration expires. */
  expires: s.optional(s.time),
  maintenance: s.optional(MAINT_RECORD),
});
export type LocalServiceRecord = s.Infer<typeof LOCAL_SERVICE_RECORD>;

/** Details of this host's services. These details are not sent to other members. */
export const LOCAL_SERVICE_LIST = s.object({ node: s.text, services: s.list(LOCAL_SERVICE_RECORD) });
