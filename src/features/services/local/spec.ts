import type { ServiceDefinition } from '../../../api/services.ts';
import type { CheckSpec } from '../../checks/spec.ts';

/** A validated service of this host, from the configuration or from a registration. */
export interface ServiceSpec {
  readonly definition: ServiceDefinition;
  /** The names of the checks that belong to the service. */
  readonly checks: readonly string[];
}

/**
 * Returns the check together with the list of services that the check belongs to. A service's check does not set the
 * `health` tag by default, because that tag would take the whole host out of service.
 */
export function assignCheck(check: CheckSpec, services: readonly ServiceSpec[]): CheckSpec {
  const ids = services
    .filter(({ checks }) => checks.includes(check.name))
    .map(({ definition }) => definition.id);
  if (ids.length === 0) return check;
  return { ...check, services: ids, tag: check.hasExplicitTag ? check.tag : undefined };
}
