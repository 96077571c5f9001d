import type { HealthProblem } from '../../api/health.ts';
import {
  type DeclaredJob,
  isFailure,
  type JobPlan,
  type RunSummary,
  type TargetRecord,
} from '../../api/jobs.ts';
import type { Feature } from '../../feature/feature.ts';
import type { FeatureHost, StartupHost } from '../../feature/host.ts';
import { oneLine } from '../../log/log-rate-limit.ts';
import type { RunHistory } from '../../process/history.ts';
import { within } from '../../system/timers.ts';
import { declaredJob, requireStateDirectory, tagsOfJobs } from '../config.ts';
import { TARGET_TOPICS } from '../core/target/job-target.ts';
import { EMPTY_STORE, type StoreContent } from '../core/target/stored.ts';
import type { DrainService } from '../drain/service.ts';
import { JobLink } from '../link.ts';
import { TargetDriver } from './driver.ts';
import { JobScripts } from './scripts.ts';
import { RunStore } from './store.ts';

const TAG_OWNER = "by this node's jobs: see 'reeve job list'";
/** How long a stopping agent waits for its scripts to exit and for the scripts' results to be saved. */
const MAX_STOP_MS = 5_000;
const NO_STATE_DIR = 'the agent has no state directory, so it cannot store runs';

/** Sets the tag that lists this member's jobs. Call this function before the node starts. */
export function announceJobs({ tags, config }: StartupHost): void {
  tags.keep(TAG_OWNER, tagsOfJobs(config().jobs), { isUrgent: true });
}

/** Runs jobs on this host at the request of coordinators. Call `start` when all features have started. */
export function targetFeature(host: FeatureHost, history: RunHistory, drain: DrainService) {
  const { config, log, tags } = host;
  const stateDir = config().values.state_dir;
  const store = new RunStore(stateDir);
  const content: StoreContent = stateDir === '' ? { ...EMPTY_STORE, problem: NO_STATE_DIR } : store.load();
  const { driver, scripts } = connect(host, { store, content, history, drain });
  const { target } = driver;
  const prepare = (): void => {
    // Errors are ignored here, because `problems` reports a failed write.
    if (config().jobs.length > 0) void Promise.allSettled([store.prepare(), scripts.prepare()]);
  };
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    scripts.isShuttingDown = true;
    stopped ??= within(
      MAX_STOP_MS,
      new Promise<void>((resolve) => driver.call((now) => target.stop(now, resolve))),
    );
    return stopped;
  };
  const feature = {
    operations: {},
    async prepareReload({ jobs }) {
      // A reload cannot change the state directory, so the check uses the directory with which the agent started.
      requireStateDirectory(jobs, stateDir);
      tags.checkKept(TAG_OWNER, tagsOfJobs(jobs));
    },
    reload() {
      announceJobs(host);
      prepare();
    },
    problems: () => (config().jobs.length === 0 ? [] : storeProblems(store, content)),
    prepareRestart() {
      for (const { id, job } of target.runningScripts())
        log.write('INFO', 'agent', `The restart waits for job '${job}' in run ${id}`);
      return new Promise((resolve) => driver.call((now) => target.prepareRestart(now, () => resolve({}))));
    },
    cancelRestart: () => driver.call((now) => target.cancelRestart(now)),
    release: stop,
    async stop() {
      await stop();
      driver.close();
      scripts.close();
    },
  } satisfies Feature;
  return {
    ...feature,
    /** Continues the runs that the previous agent process left unfinished. */
    start(): void {
      for (const { text, next } of feature.problems()) log.write('ERR', 'agent', `Jobs: ${text}; ${next}`);
      prepare();
      driver.call((now) => target.recover(now));
    },
    declared: (): DeclaredJob[] => config().jobs.map(declaredJob),
    runs: (): RunSummary[] => target.runs(),
    /** True while the script of this run is running on this host. */
    isRunning: (id: string): boolean => target.runningScripts().some((run) => run.id === id),
  };
}

interface Sources {
  readonly store: RunStore;
  readonly content: StoreContent;
  readonly history: RunHistory;
  readonly drain: DrainService;
}

function connect(host: FeatureHost, { history, ...sources }: Sources) {
  const { cluster, config, log, env, now } = host;
  const link = new JobLink(host.direct);
  const scripts = new JobScripts({
    history,
    environment: () => ({ inherited: env, self: cluster.localMember() }),
    pidFileOf: (id) => sources.store.pathOf(id, 'pid'),
    warn: (text) => log.write('WARN', 'agent', text),
  });
  const driver = new TargetDriver({
    ...sources,
    self: cluster.localMember().name,
    jobs: () => config().jobs,
    scripts,
    link,
    now,
    onChange: (plan, record) => recordChange(host, plan, record),
  });
  for (const topic of TARGET_TOPICS)
    link.answer(topic, (from, message) => driver.answer(from, topic, message));
  return { driver, scripts };
}

function recordChange({ log, history }: FeatureHost, { request, by }: JobPlan, record: TargetRecord): void {
  const { id, job } = request;
  const { node, state, signer, reason } = record;
  history.job({ id, job, node, state, by, signer, reason });
  const level = isFailure(state) || state === 'refused' ? 'WARN' : 'INFO';
  log.write(
    level,
    'agent',
    oneLine(`Job '${job}' in run ${id}: ${state}${reason === undefined ? '' : `: ${reason}`}`),
  );
}

function storeProblems({ writeError }: RunStore, { problem }: StoreContent): HealthProblem[] {
  const common = { what: 'job', severity: 'warning' } as const;
  if (problem !== undefined) {
    const next =
      'restore the file or install the release that wrote it, then restart the agent; if you move the file away instead, do not resume earlier runs';
    return [{ ...common, text: problem, next }];
  }
  if (writeError === undefined) return [];
  const next = 'free disk space or make the directory writable; the write is retried with the next job';
  return [{ ...common, text: `the agent ${writeError}, and refuses every job that it cannot record`, next }];
}
