import { MAINT_TAG } from '../../../src/api/service.ts';
import type { Millis } from '../../../src/base/machine.ts';
import type { Agent } from './agent.ts';
import type { Host } from './host.ts';
import { attempt, isSaved, Ledger } from './ledger.ts';
import type { Stage } from './stage.ts';
import type { Workload } from './workload.ts';

const KEY = 'maintenance';

/** The maintenance that an operator has requested. The job workload checks the maintenance that jobs begin. */
function operatorState({ features }: Agent): ReadonlyMap<string, string> {
  const { on, by, reason } = features.maintenance.mode.record;
  return new Map(on && by !== 'reeve job' ? [[KEY, `on (${reason})`]] : []);
}

/** Turns maintenance mode on and off. Checks the invariants of `Ledger`, and that no host stays drained without a reason. */
export function maintenanceWorkload(stage: Stage): Workload {
  const ledgers = new Map(stage.hosts.map((host) => [host, new Ledger(host, operatorState)]));
  const ledgerOf = (host: Host) => ledgers.get(host) as Ledger;
  const changed = new Set<Ledger>();
  let commands = 0;
  let isHealed = false;
  const set = (host: Host, on: boolean, forMs: Millis = 0): void => {
    commands += 1;
    attempt(host.call('maint-set', { on, reason: `work ${commands}`, by: 'operator', forMs }));
  };
  const finishWork = (host: Host): void => {
    if (isHealed && host.isAwake && ledgerOf(host).lasting.has(KEY)) set(host, false);
  };
  return {
    commands: {
      'maint on': (host) => set(host, true),
      'maint on -for': (host, forMs) => set(host, true, forMs),
      'maint off': (host) => set(host, false),
      'maint on and off': (host, forMs) => {
        set(host, true);
        stage.endAfter(forMs, () => host.isAwake && set(host, false));
      },
    },
    onFault: (fault, host) => ledgerOf(host).onFault(fault),
    onStart(agent) {
      const ledger = ledgerOf(agent.host);
      ledger.onStart(agent);
      // Other workloads also turn maintenance mode on and off.
      const { operations } = agent.features;
      const perform = operations['maint-set'];
      const recorded: typeof perform = async (request) => {
        const saved = ledger.change(KEY, request.on ? `on (${request.reason})` : undefined, request.forMs);
        const record = await perform(request);
        if (isSaved(record)) saved();
        else stage.count('maintenance change that is not saved yet');
        return record;
      };
      Object.assign(operations, { 'maint-set': recorded });
      // The other workloads must first see the agent as it has started.
      agent.process.later(0, () => finishWork(agent.host));
    },
    onLog: ({ host }, _level, text) => void (text?.startsWith('Maintenance') && changed.add(ledgerOf(host))),
    check() {
      if (changed.size === 0) return;
      for (const ledger of changed) ledger.audit();
      changed.clear();
    },
    onHealed() {
      isHealed = true;
      stage.hosts.forEach(finishWork);
    },
    unsettled() {
      const [text] = stage.hosts.flatMap((host) => whyUnsettled(host) ?? []);
      return text === undefined ? undefined : { check: 'no-stale-maintenance', text };
    },
  };
}

function whyUnsettled({ name, agent, machine, stage }: Host): string | undefined {
  if (agent === undefined) return `${name} is not running`;
  const { record, isKeptByJob } = agent.features.maintenance.mode;
  if (record.on && (!isKeptByJob || operatorState(agent).size > 0))
    return `${name} stays in maintenance: ${record.reason}`;
  if (machine.disk.files.has('maintenance.json') !== record.on)
    return `the maintenance file of ${name} is out of date`;
  const mistaken = stage.hosts.find(
    (other) => other.agent?.running?.cluster.directory.member(name)?.tags.has(MAINT_TAG) !== record.on,
  );
  return mistaken && `${mistaken.name} has an outdated maintenance tag of ${name}`;
}
