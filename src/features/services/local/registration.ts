// Validates the request of `reeve services register`.

import type { RegisterRequest } from '../../../api/local-services.ts';
import { definitionProblem } from '../../../api/services.ts';
import { CodedError } from '../../../base/errors.ts';
import { networkCheck } from '../../checks/config.ts';
import type { CheckSpec } from '../../checks/spec.ts';
import { DEFAULT_WEIGHT } from '../config.ts';
import type { ServiceSpec } from './spec.ts';

const MIN_TTL_MS = 1_000;
const MAX_TTL_MS = 365 * 24 * 3_600_000;
/** The maximum length of the URL or address of a check that a registration defines. */
const MAX_TARGET_LENGTH = 2_048;
const DEFAULT_CHECK_INTERVAL_MS = 10_000;

export interface RegisteredService extends ServiceSpec {
  readonly request: RegisterRequest;
  /** The check that the request defines. The check's name is also listed in `checks`. */
  readonly ownCheck: CheckSpec | undefined;
}

/** @throws CodedError `ERR_SERVICE` or `ERR_CHECK` */
export function registeredService(request: RegisterRequest): RegisteredService {
  const { name, id = name, port, address = '', tags = [], weight = DEFAULT_WEIGHT, checks = [] } = request;
  const definition = {
    id,
    name,
    port,
    address,
    tags,
    weight,
    ...(request.noFallback === true && { fallback: false }),
  };
  // The name is validated first, because the ID is often only a copy of the name.
  const problem =
    definitionProblem({ ...definition, id: 'id' }) ?? definitionProblem(definition) ?? optionProblem(request);
  if (problem !== undefined) throw new CodedError('ERR_SERVICE', `The service is invalid: ${problem}`);
  const { checkHttp, checkTcp, checkIntervalMs = DEFAULT_CHECK_INTERVAL_MS } = request;
  const target = checkHttp ?? checkTcp;
  // The name of this check cannot collide with the name of a configured check, because configured names cannot contain
  // a colon.
  const ownCheck =
    target === undefined
      ? undefined
      : networkCheck(`service:${id}`, checkHttp === undefined ? 'tcp' : 'http', target, checkIntervalMs);
  return {
    definition,
    checks: [...new Set(checks), ...(ownCheck ? [ownCheck.name] : [])],
    request,
    ownCheck,
  };
}

function optionProblem({ checkHttp, checkTcp, checkIntervalMs, ttlMs }: RegisterRequest): string | undefined {
  if (ttlMs !== undefined && (ttlMs < MIN_TTL_MS || ttlMs > MAX_TTL_MS))
    return 'the TTL must be at least 1s and at most one year';
  if (checkHttp !== undefined && checkTcp !== undefined)
    return 'use either -check-http or -check-tcp, not both';
  const target = checkHttp ?? checkTcp;
  if (target === undefined)
    return checkIntervalMs === undefined ? undefined : '-check-interval requires -check-http or -check-tcp';
  return target.length > MAX_TARGET_LENGTH
    ? `the URL or address of the check is longer than ${MAX_TARGET_LENGTH} characters`
    : undefined;
}
