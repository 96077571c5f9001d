import { type ClusterEvent, exactTimeOf } from '../../events/event.ts';
import {
  CATCH_UP_VARIABLE,
  type EnvironmentSource,
  type ProgramEnvironment,
  programEnvironment,
  REPLAYED_VARIABLE,
  STALE_VARIABLE,
} from '../../system/scripts/environment.ts';
import type { EnvironmentRule } from '../../system/scripts/spec.ts';

const SCRIPT_RULE: EnvironmentRule = { inherit: undefined, set: new Map() };

/** Builds the environment of a Serf handler script (agent.md 14.3). */
export function handlerEnvironment(event: ClusterEvent, source: EnvironmentSource): ProgramEnvironment {
  return programEnvironment(source, { rule: SCRIPT_RULE, user: undefined, about: eventVariables(event) });
}

/** The variables that describe an event. Those that start with `SERF_` are the same as in Serf. */
export function* eventVariables(event: ClusterEvent): Generator<readonly [string, string]> {
  yield ['SERF_EVENT', event.type];
  switch (event.type) {
    case 'user':
      yield ['SERF_USER_EVENT', event.name];
      yield ['SERF_USER_LTIME', String(exactTimeOf(event))];
      if (event.stale) yield [STALE_VARIABLE, '1'];
      if (event.replayed) yield [REPLAYED_VARIABLE, '1'];
      return;
    case 'query':
      yield ['SERF_QUERY_NAME', event.name];
      yield ['SERF_QUERY_LTIME', String(exactTimeOf(event))];
      return;
    default:
      if (event.catchUp) yield [CATCH_UP_VARIABLE, '1'];
  }
}
