import type { HealthProblem } from '../../api/health.ts';
import type { Millis } from '../../base/machine.ts';
import { plural } from '../../base/text.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { RefusedRequest } from '../../servers/rpc/server/permissions.ts';

/** The warning ends this long after the latest refusal. */
const MAX_WARNING_MS: Millis = 3_600_000;

/** Reports the events and queries that `rpc_others` has refused, because some Serf clients ignore the error. */
export function refusedRequestsFeature({ clock, log }: Pick<FeatureHost, 'clock' | 'log'>) {
  let recent: { readonly count: number; readonly at: Millis; readonly last: RefusedRequest } | undefined;
  const current = () => (recent && clock.now() - recent.at < MAX_WARNING_MS ? recent : undefined);
  const feature = {
    operations: {},
    reload(): void {
      recent = undefined;
    },
    problems(): HealthProblem[] {
      const { count = 0, last } = current() ?? {};
      if (last === undefined) return [];
      const text = `rpc_others has refused ${plural(count, 'request')} to send an event or a query, most recently from ${last.sender}`;
      const next = `${fixFor(last)}; this warning ends after an hour, or with 'reeve reload'`;
      return [{ what: 'rpc-refused', severity: 'warning', text, next }];
    },
  } satisfies Feature;
  return {
    ...feature,
    record(last: RefusedRequest): void {
      recent = { count: (current()?.count ?? 0) + 1, at: clock.now(), last };
      const text = `Refused the ${last.kind} '${last.name}' of ${last.sender}, so no handler runs; ${fixFor(last)}`;
      log.note({ level: 'WARN', source: 'agent.ipc', message: 'Refused a request', text });
    },
  };
}

function fixFor({ howToAllow }: RefusedRequest): string {
  return `run the client on this host as root or as the agent's user, and let it wait for replies, or give it an RPC key (rpc_auth); to allow all clients, ${howToAllow}`;
}
