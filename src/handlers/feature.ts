import { join } from 'node:path';
import { ALL_FAILING_STEP, type HandlerRecord, SETTLING_STEP, shownHandler } from '../api/handlers.ts';
import type { HealthProblem } from '../api/health.ts';
import type { Feature } from '../features/feature.ts';
import { watchCatalog } from '../features/host/catalog-changes.ts';
import { type ClusterFactsConfig, steadyFacts } from '../features/host/cluster-facts.ts';
import { GuardStateFile } from '../features/host/guard-state.ts';
import type { FeatureHost } from '../features/host/host.ts';
import type { Renderers } from '../features/render/feature.ts';
import { withoutRefusalPrefix } from '../serf/queries/answer.ts';
import { oneLine } from '../system/log/log-rate-limit.ts';
import { RunHistory } from '../system/scripts/history.ts';
import { carriedRuns, runFile } from '../system/scripts/history-file.ts';
import { sandboxHints } from '../system/scripts/sandbox.ts';
import { HandlerOperations, type JobNames } from './operations.ts';
import { HandlerRestart } from './restart.ts';
import { HandlerRunner } from './runner.ts';
import type { HandlerSpec } from './spec.ts';
import type { SupervisedSpec } from './supervised.ts';
import type { UnitParts } from './unit.ts';

const HISTORY_NAME = 'handler-runs.jsonl';

type HandlersConfig = ClusterFactsConfig &
  JobNames & {
    readonly handlers: readonly HandlerSpec[];
    readonly supervised: readonly SupervisedSpec[];
    readonly values: { readonly state_dir: string; readonly handler_timeout: number };
  };

export function handlersFeature(
  host: FeatureHost<HandlersConfig>,
  runner: HandlerRunner,
  renderers: Renderers,
) {
  const operations = new HandlerOperations({ ...host, runner, renderers });
  const { cluster, log, stores } = host;
  const restart = new HandlerRestart({
    runner,
    clock: host.clock,
    self: cluster.localMember().name,
    warn: (text) => log.write('WARN', 'agent', text),
  });
  const held = stores.carry('handlers', () => restart.save());
  if (stores.isRestarted) restart.resume(held, cluster.members());
  const wakeEarly = (): void => {
    restart.wakeEarly();
    renderers.wakeEarly();
  };
  const stopWatching = watchCatalog(host.clock, host.services, wakeEarly);
  const stopWatchingSettings = host.clusterSettings?.onChange(wakeEarly);
  return {
    operations: {
      handlers: () => operations.list(),
      'handler-log': ({ name, limit }) => operations.runs(name, limit),
      'handler-rerun': ({ name, run }) => operations.rerun(name, run),
      'handler-test': (request) => operations.test(request),
      approve({ name }) {
        operations.approve(name);
        return {};
      },
    },
    onEvent: (event) => restart.dispatch(event),
    prepareRestart: () => restart.drain(),
    cancelRestart: () => restart.cancel(),
    reload: (config) => runner.replace(config.handlers, config.supervised),
    problems: () => handlerProblems(operations.list()),
    stop() {
      stopWatching();
      stopWatchingSettings?.();
      return runner.abort();
    },
  } satisfies Feature<HandlersConfig>;
}

/** Starts the handlers. Loads their run history if there is a state directory. */
export function startHandlers(
  host: FeatureHost<HandlersConfig>,
  runProgram?: UnitParts['runProgram'],
): HandlerRunner {
  const { env, cluster, log, metrics, config, history } = host;
  const { handlers, supervised, values } = config();
  const { state_dir: stateDir, handler_timeout: timeoutMs } = values;
  const warn = (text: string): void => log.write('WARN', 'agent', text);
  return new HandlerRunner({
    handlers,
    supervised,
    runProgram,
    limits: { timeoutMs },
    history: new RunHistory({
      clock: host.clock,
      store:
        stateDir === ''
          ? carriedRuns(HISTORY_NAME, host.stores)
          : runFile(join(stateDir, HISTORY_NAME), host.stores, warn),
      onOver: (run) => history.run(run),
      explain: sandboxHints(env, warn),
    }),
    context: {
      clock: host.clock,
      random: host.random,
      self: () => cluster.localMember(),
      facts: () => steadyFacts(host),
      respond: (queryId, payload) => {
        try {
          cluster.respond(queryId, payload);
        } catch (error) {
          throw withoutRefusalPrefix(error);
        }
      },
      // Handler output is logged unchanged. Other messages may contain text from peers, so each such message is limited
      // to one line.
      log: (level, text) => log.write(level, 'agent', level === 'DEBUG' ? text : oneLine(text)),
      metrics,
      onHold: (kind, name, text) => history.held(kind, name, text),
      memory: new GuardStateFile(host, 'handler'),
    },
  });
}

/** Reports each handler that is blocked by a guard, and each handler whose last run failed. */
export function handlerProblems(handlers: readonly HandlerRecord[]): readonly HealthProblem[] {
  return handlers.flatMap(({ name, kind, holds, last, warnings = [] }): HealthProblem[] => {
    const common = { what: 'handler', severity: 'warning' } as const;
    // Scripts and modules from `event_handlers` have no name, so the command is shown instead.
    const isNamed = kind !== 'script' && kind !== 'module';
    const who = `handler '${isNamed ? name : shownHandler(name)}'`;
    const [hold] = holds;
    if (hold !== undefined) {
      const next = hold.startsWith('settle:')
        ? SETTLING_STEP
        : "see 'reeve handlers', then approve the held change";
      return [{ ...common, text: `${who} is held: ${hold}`, next }];
    }
    if (last?.state !== 'failed') {
      return warnings.map((text) => ({ ...common, text: `${who}: ${text}`, next: ALL_FAILING_STEP }));
    }
    const next = isNamed ? `see 'reeve handlers log ${name}'` : "see 'reeve handlers'";
    return [{ ...common, text: `the last run of ${who} failed`, next }];
  });
}
