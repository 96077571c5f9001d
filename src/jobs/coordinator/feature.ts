import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { DeclaredJob, JobList, RunSummary } from '../../api/jobs.ts';
import { messageOf } from '../../base/errors.ts';
import type { Feature } from '../../feature/feature.ts';
import type { FeatureHost } from '../../feature/host.ts';
import { oneLine } from '../../log/log-rate-limit.ts';
import type { DrainService } from '../drain/service.ts';
import { JobLink } from '../link.ts';
import type { CoordinatorHost } from './host.ts';
import { RunList } from './run-list.ts';
import type { CoordinatorService } from './service.ts';

/** The directory below `state_dir` for the runs that this member coordinates. */
const DIRECTORY = 'coordinated-runs';

export interface CoordinatorSources {
  readonly drain: Pick<DrainService, 'survey'>;
  /** The jobs that this member declares, and the runs in which it is a target. */
  readonly target: { declared(): readonly DeclaredJob[]; runs(): readonly RunSummary[] };
}

/** Coordinates runs of jobs, and finds the runs of other coordinators. The code is loaded when it is first needed. */
export function coordinatorFeature(agent: FeatureHost, { drain, target }: CoordinatorSources) {
  const link = new JobLink(agent.direct);
  const host = coordinatorHost(agent, link, drain);
  let service: CoordinatorService | undefined;
  let loading: Promise<CoordinatorService> | undefined;
  let isStopped = false;
  const load = (): Promise<CoordinatorService> => {
    loading ??= import('./service.ts').then(({ CoordinatorService }) => {
      service = new CoordinatorService(host);
      if (isStopped) service.own.stop();
      else service.own.restore();
      return service;
    });
    return loading;
  };
  const stop = (): void => {
    isStopped = true;
    service?.own.stop();
  };
  if (host.directory !== undefined && existsSync(host.directory))
    load().catch((error: unknown) =>
      host.warn(`Cannot continue the saved runs of jobs: ${messageOf(error)}`),
    );

  // If the service has never been loaded, this member has no runs.
  link.answer('job-report', async (from, message) => {
    (await loading)?.answerReport(from, message);
    return {};
  });
  link.answer('job-cancel', async (_from, message) => {
    (await loading)?.answerCancel(message);
    return {};
  });
  link.answer(
    'job-status',
    async (_from, message) => (await loading)?.answerStatus(message) ?? { isUnchanged: false },
  );
  link.answer('job-input', async (_from, message) => (await loading)?.answerInput(message) ?? {});

  const runList = new RunList(host, async (id) => (await load()).publicStatus(id));
  const feature = {
    operations: {
      jobs: async (): Promise<JobList> => ({
        node: host.self,
        jobs: target.declared(),
        runs: await runList.current((await loading)?.own.summaries() ?? [], target.runs()),
      }),
      job: async ({ id }) => (await load()).publicStatus(id),
      'job-targets': async (filters) => (await load()).targets(filters),
      'job-start': async (request) => (await load()).start(request),
      'job-resume': async (request) => (await load()).resume(request),
      'job-status': async (request) => (await load()).status(request),
      'job-cancel': async (request) => (await load()).cancel(request),
      'job-output': async (request) => (await load()).output(request),
    },
    // The coordinator must stop before the node leaves the cluster. Otherwise the coordinator would treat its own host
    // as a target that has left.
    release: async () => stop(),
    stop,
  } satisfies Feature;
  return { ...feature, runs: (): readonly RunSummary[] => service?.own.summaries() ?? [] };
}

function coordinatorHost(
  agent: FeatureHost,
  link: JobLink,
  drain: CoordinatorSources['drain'],
): CoordinatorHost {
  const { cluster, services, history, log, now } = agent;
  const stateDir = agent.config().values.state_dir;
  return {
    self: cluster.localMember().name,
    directory: stateDir === '' ? undefined : join(stateDir, DIRECTORY),
    link,
    services,
    now,
    survey: (signal) => drain.survey(signal),
    members: () => cluster.members(),
    warn: (text) => log.write('WARN', 'agent', oneLine(text)),
    record: ({ id, job, by, state, reason }, change) => {
      if (typeof change === 'object') {
        history.job({ id, job, node: change.node, state: change.state, reason: change.reason });
        return;
      }
      const isBeginning = change === 'started' || change === 'resumed';
      const entry = {
        id,
        job,
        state: change === 'ended' ? state : change,
        ...(isBeginning ? { by } : state !== 'cancelled' && { reason }),
      };
      history.job(entry);
      const detail = 'reason' in entry && entry.reason !== undefined ? `: ${entry.reason}` : '';
      log.write(
        isBeginning || state === 'succeeded' ? 'INFO' : 'WARN',
        'agent',
        oneLine(`Run ${id} of job '${job}' ${entry.state}${detail}`),
      );
    },
  };
}
