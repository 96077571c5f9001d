import { join } from 'node:path';
import { steadyFacts } from '../agent/start-node.ts';
import { SECRET_NAMES } from '../config/table/table.ts';
import { GuardStateFile } from '../feature/guard-state.ts';
import type { AgentContext } from '../feature/host.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import { withoutRefusalPrefix } from '../serf/queries/answer.ts';
import { RunHistory } from './record/history.ts';
import { runFile } from './record/history-file.ts';
import { HandlerRunner } from './runner.ts';
import { sandboxHints } from './sandbox.ts';

/** The record of runs in a state directory. */
const HISTORY_NAME = 'handler-runs.jsonl';

/** Starts the handlers, with the record of their earlier runs where there is a state directory. */
export function startHandlers(context: AgentContext): HandlerRunner {
  const { world, cluster, log, metrics, settings, history } = context;
  const { handlers, supervised, config } = settings();
  const { state_dir: stateDir, handler_timeout: timeoutMs } = config.values;
  const warn = (text: string): void => log.write('WARN', 'agent', text);
  return new HandlerRunner({
    handlers,
    supervised,
    limits: { timeoutMs },
    history: new RunHistory({
      ...(stateDir !== '' && { store: runFile(join(stateDir, HISTORY_NAME), warn) }),
      onOver: (run) => history.run(run),
      explain: sandboxHints(world.env, warn),
    }),
    context: {
      self: () => cluster.localMember(),
      facts: () => steadyFacts(context),
      respond: (queryId, payload) => {
        try {
          cluster.respond(queryId, payload);
        } catch (error) {
          throw withoutRefusalPrefix(error);
        }
      },
      // Output of handlers is shown as it is; whatever else may hold words of peers stays on its line.
      log: (level, text) => log.write(level, 'agent', level === 'DEBUG' ? text : oneLine(text)),
      metrics,
      onHold: (kind, name, text) => history.held(kind, name, text),
      secretNames: SECRET_NAMES,
      memory: new GuardStateFile(context, 'handler'),
    },
  });
}
