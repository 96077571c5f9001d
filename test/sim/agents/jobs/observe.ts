import type { TargetState } from '../../../../src/api/jobs.ts';
import type { FeatureHost } from '../../../../src/feature-api/feature-host.ts';
import type { SavedRun } from '../../../../src/features/jobs/core/messages.ts';
import { isInMaintenance } from '../../../../src/view-policy/balancer.ts';
import type { Agent } from '../agent.ts';
import type { JobHost } from './job-host.ts';

/**
 * Reports an agent's actions to the monitor. The wrappers in this file never change an argument or a result.
 */

const BY_JOB = 'reeve job';
const FOLLOW_WAIT_MS = 60_000;

function wrap<T, K extends keyof T>(owner: T, name: K, around: (inner: T[K]) => T[K]): void {
  owner[name] = around((owner[name] as () => unknown).bind(owner) as T[K]);
}

/** Must be called before the agent continues its runs. */
export function observeNode(host: JobHost, agent: Agent, node: FeatureHost): void {
  const { monitor } = host.scene;
  host.node = node;
  monitor.agentStarts(host);
  wrap(node.history, 'job', (inner) => (change) => {
    inner(change);
    if (change.node === host.name) monitor.targetReports(host, change.id, change.state as TargetState);
    else if (change.state === 'started' || change.state === 'resumed') follow(host, agent, change.id);
  });
  node.services.onChange(() => noteExcusedBalancer(host));
}

/** A drain does not wait for a balancer that has gone down in maintenance mode. */
function noteExcusedBalancer(host: JobHost): void {
  const { monitor, balancer } = host.scene;
  const member = host.node?.cluster.directory.member(balancer.host.name);
  if (member !== undefined && member.status !== 'alive' && isInMaintenance(member))
    monitor.balancerIsExcused(host);
}

export function observeFeatures(host: JobHost, agent: Agent): void {
  const { monitor, stage } = host.scene;
  const { operations, drain, maintenance } = agent.features;
  const isByOperator = (): boolean => maintenance.mode.record.on && maintenance.mode.record.by !== BY_JOB;
  const keepingOperator = <T>(change: () => T): T => {
    const wasByOperator = isByOperator();
    const result = change();
    if (wasByOperator && !isByOperator())
      monitor.fail('operator-maintenance', `the operator's maintenance of ${host.name} ends`);
    return result;
  };
  wrap(operations, 'maint-set', (inner) => (request) => {
    const reply = inner(request);
    monitor.operatorSetsMaintenance(host, request.on);
    return reply;
  });
  wrap(drain.service, 'enter', (inner) => (id, job) => {
    host.step(() => `enters maintenance for ${id}`, true);
    if (isByOperator()) monitor.saw("drain during an operator's maintenance");
    monitor.drainStarts(host, id);
    return keepingOperator(() => inner(id, job));
  });
  wrap(drain.service, 'leave', (inner) => () => {
    host.step(() => 'leaves maintenance');
    monitor.drainEnds(host);
    return keepingOperator(inner);
  });
  wrap(drain.service, 'awaitDrained', (inner) => (peers, options) => {
    noteExcusedBalancer(host);
    const drained = inner(peers, options);
    drained.catch(() => options.signal.aborted || monitor.drainFails(host));
    return drained;
  });
  wrap(drain.service, 'awaitChecks', (inner) => (options) => {
    const [checked, since] = [inner(options), stage.world.now];
    const report = (havePassed: boolean) => () =>
      options.signal.aborted || monitor.checked(host, havePassed, since);
    checked.then(report(true), report(false));
    return checked;
  });
  monitor.agentHasStarted(host);
  for (const id of monitor.runs.keys()) if (host.savedRun(id)?.state === 'running') follow(host, agent, id);
}

/** Follows a run on its coordinator, as `reeve job run` does. */
function follow(host: JobHost, agent: Agent, id: string): void {
  const { monitor } = host.scene;
  const first = host.savedRun(id) as SavedRun;
  monitor.coordinates(host, first);
  const poll = async (version: number): Promise<void> => {
    const status = await agent.features.operations['job-status']({ id, version, waitMs: FOLLOW_WAIT_MS });
    const { term } = host.savedRun(id) ?? {};
    if (
      agent.isExiting ||
      agent.process.hasEnded ||
      status.coordinator !== host.name ||
      term?.epoch !== first.term.epoch
    )
      return;
    // The status of an interrupted run is assembled from the targets, which takes time.
    if (status.state === 'interrupted') monitor.runOf(id).reports.delete(host);
    else monitor.coordinatorReports(host, { status, term });
    if (status.state === 'running') return poll(status.version);
  };
  agent.process.later(
    0,
    () => void poll(-1).catch((error: Error) => host.base.note?.(`cannot follow ${id}: ${error.message}`)),
  );
}
