import '../../support/checked-ledger.ts';
import type { AgentConfig } from '../../../src/agent/config/config.ts';
import type { HostFeatureSources } from '../../../src/agent/features/host-features.ts';
import { CodedError } from '../../../src/base/errors.ts';
import type { FeatureHost } from '../../../src/feature-api/feature-host.ts';
import { Renderers } from '../../../src/features/render/feature.ts';
import { compose } from '../../../src/features/render/file/compose.ts';
import type { RenderFiles } from '../../../src/features/render/files.ts';
import { compileTemplate } from '../../../src/features/render/template/template.ts';
import type { RenderResult, Transaction } from '../../../src/features/render/transaction.ts';
import { handlersFeature, startHandlers } from '../../../src/handlers/feature.ts';
import type { Agent } from './agent.ts';
import { simulatedJournal } from './events/journal.ts';
import { SimMemberStore } from './member-store.ts';
import { fakeRunner, startScript } from './programs.ts';

/** A renderer with this `template` writes a line for each instance, such as `n1/web`. */
export const INSTANCES_PATH = '/etc/instances.liquid';
const INSTANCES = compileTemplate(
  'instances',
  'servers\n{% for i in instances %}\n{{ i.node }}/{{ i.name }}\n{% endfor %}\n',
);

/** The template of every other renderer. It writes a heading, and then a line for each member. */
const TEMPLATE = compileTemplate(
  'list',
  'servers\n{% for m in members %}\n{{ m.name }} {{ m.addr }}\n{% endfor %}\n',
);

/** Creates the shipped handlers and renderers, if the host has any. Scripts and the file transaction are replaced. */
export function shippedHandlers(agent: Agent, host: FeatureHost<AgentConfig>, { add }: HostFeatureSources) {
  const config = host.config();
  if (config.serfEntries.length + config.namedHandlers.length + config.renderers.length === 0) return {};
  const { begin, runQuietly } = fakeRunner(agent);
  // The run history file bypasses the simulated platform, so it is disabled.
  const withoutHistoryFile = { ...config, values: { ...config.values, state_dir: '' } };
  agent.memberStore = new SimMemberStore(agent, host.stores);
  const runner = startHandlers(
    { ...host, config: () => withoutHistoryFile },
    `boot ${agent.host.machine.boots}`,
    async (spec, _parts, work) => begin(spec, work, 'change', 1),
    agent.memberStore,
    agent.host.keepsLostEvents ? simulatedJournal(agent, host.stores) : undefined,
  );
  const renderers = new Renderers(host, runner.history, fakeFiles(agent));
  const feature = handlersFeature(host, runner, renderers);
  const handlers = add({
    ...feature,
    onEvent(event) {
      if ('members' in event)
        for (const workload of agent.host.workloads) workload.onMemberEvent?.(agent, event);
      feature.onEvent(event);
    },
  });
  return { runner: Object.assign(runner, { begin, runQuietly }), handlers, renderers: add(renderers) };
}

function fakeFiles(agent: Agent): RenderFiles {
  return {
    prepare: async (spec) => ({ spec, template: spec.template === INSTANCES_PATH ? INSTANCES : TEMPLATE }),
    hasContent: async ({ target }) => agent.host.files.has(target),
    render: (transaction) => render(agent, transaction),
    readUnloaded: async () => undefined,
    isUnitStopped: async () => false,
    watchUnits: () => ({ statesOf: async () => new Map() }),
    watch: () => ({ start() {}, stop() {}, wasRight() {} }) as never,
  };
}

async function render(agent: Agent, transaction: Transaction): Promise<RenderResult> {
  const { files } = agent.host;
  const { target, commands, timeoutMs } = transaction.spec;
  const { bytes, ...composed } = compose({ ...transaction, present: undefined });
  const result = { ...composed, overwritten: undefined, stats: undefined, commands: [], notes: [] };
  if (files.get(target) === bytes.toString()) return { ...result, outcome: 'unchanged' };
  await transaction.begins?.();
  if (transaction.signal?.aborted === true)
    return { ...result, error: new CodedError('ERR_RENDER_STOPPED', 'the agent is stopping') };
  files.set(target, bytes.toString());
  const argv = commands.reload;
  if (argv === undefined) return { ...result, outcome: 'in-place' };
  const { tookMs } = await startScript(agent, { command: argv, timeoutMs }, new Map()).done;
  const reload = { argv, ok: true, outcome: 'exit 0', stdout: '', stderr: '', durationMs: tookMs };
  return { ...result, outcome: 'in-place', commands: [{ step: 'reload', ...reload }] };
}
