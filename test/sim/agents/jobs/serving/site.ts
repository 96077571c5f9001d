import type { RunStatus } from '../../../../../src/api/jobs.ts';
import { runToEnd } from '../../../platform/run.ts';
import type { Host } from '../../host.ts';
import { Stage } from '../../stage.ts';
import { pass, passUntil, startAgents } from '../../trial.ts';
import type { RunOptions } from '../catch-up/start-run.ts';
import type { WebHost } from '../catch-up/web-host.ts';
import { type LoadBalancer, releaseOn } from './load-balancer.ts';
import { ServingWorkload } from './workload.ts';

const MAX_WAIT_MS = 3_600_000;

/** Starts the balancers n1, … and the web hosts after them, without faults. Every wait throws at a violation. */
export async function servingSite(kinds: readonly LoadBalancer['kind'][], webHosts: number) {
  const stage = new Stage(1, { hosts: kinds.length + webHosts });
  const workload = new ServingWorkload(stage, kinds);
  const lb = stage.hosts[0] as Host;
  const finish = <T>(work: Promise<T>): Promise<T> => runToEnd(stage.world, work);
  const passUntilTrue = async (isDone: () => boolean): Promise<void> => {
    if (!(await passUntil(stage, isDone, MAX_WAIT_MS))) throw new Error(stage.violation?.text ?? 'timeout');
  };
  const start = async (release: string, options: RunOptions = {}): Promise<RunStatus> =>
    (await finish(workload.deploy(lb, release, { batch: 1, ...options }))) as RunStatus;
  const end = async ({ id }: RunStatus): Promise<RunStatus> => {
    await passUntilTrue(() => !workload.isDeploying && lb.isAwake);
    return finish(lb.call('job-status', { id, version: 0, waitMs: 0 }));
  };
  await startAgents(stage, [() => workload]);
  await pass(stage, 2_000);
  return {
    lb,
    finish,
    passUntilTrue,
    start,
    end,
    monitor: workload.monitor,
    proxies: workload.proxies as [LoadBalancer, LoadBalancer],
    webs: workload.webs as [WebHost, WebHost, WebHost],
    pass: (ms: number) => pass(stage, ms),
    deploy: async (release: string, options?: RunOptions) => end(await start(release, options)),
    /** The release of each web host, in parentheses if the host is drained. */
    releases: () => workload.webs.map((web) => (web.isInService ? releaseOn(web) : `(${releaseOn(web)})`)),
  };
}
