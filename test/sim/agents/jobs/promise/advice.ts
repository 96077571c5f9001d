// The operator who reads `reeve status` after the faults, and pastes its commands.

import type { Millis } from '../../../../../src/base/machine.ts';
import { UNKNOWN_ARGUMENTS } from '../../../../../src/cli/commands/job/next-steps.ts';
import { type Release, withArguments } from '../../../../../src/cli/commands/status/releases.ts';
import type { Agent } from '../../agent.ts';
import type { Host } from '../../host.ts';
import { pick, type Stage } from '../../stage.ts';
import { pass, passUntil } from '../../trial.ts';
import { MAX_FADE_MS } from '../catch-up/web-host.ts';
import { JOB, type Monitor } from './monitor.ts';
import type { PromiseWorkload } from './workload.ts';

/** A rollback may return to a release that had not failed yet when it was replaced. */
const MAX_STEPS = 6;
const MAX_RUN_MS: Millis = 900_000;
/** Long enough for a release that fails late, and for the checks to notice. */
const SETTLE_MS: Millis = MAX_FADE_MS + 10_000;

/** Returns the release as `reeve status` shows it to root. The simulated agents have no health survey. */
export function statusOn(host: Host): Release | undefined {
  const { survey, clusterSettings } = (host.agent as Agent).features;
  const reports = host.stage.hosts.flatMap(({ name, agent }) =>
    agent?.running ? [[name, agent.features.survey.report()] as const] : [],
  );
  const { releases } = survey.merge(new Map(reports));
  const settings = [...clusterSettings.values].map(([key, value]) => ({ key, value }));
  return withArguments(releases, { settings } as never, { program: 'reeve', 'rpc-addr': '' })[0];
}

export async function followAdvice(stage: Stage, workload: PromiseWorkload, monitor: Monitor): Promise<void> {
  for (let step = 0; step < MAX_STEPS && stage.violation === undefined; step += 1) {
    await pass(stage, SETTLE_MS);
    await passUntil(stage, () => workload.unsettled() === undefined, MAX_RUN_MS);
    const host = pick(stage.random, stage.hosts);
    const release = statusOn(host);
    stage.note?.(`status: ${JSON.stringify(release)}`);
    const unnamed = monitor
      .differingFrom(release?.args?.[0])
      .filter((name) => release?.hosts['current']?.includes(name));
    if (unnamed.length > 0) stage.fail('status-names-the-hosts', `status does not name ${unnamed}`);
    const drained = workload.webs.filter(({ isInService }) => !isInService);
    if (release?.verdict === 'ok' && drained.length === 0) return;
    // As the output advises, the maintenance that a job has left ends only after the release has been repaired.
    if (release?.verdict === 'ok') for (const web of drained) workload.setMaintenance(web.base, false);
    else await paste(release, host, workload, monitor);
  }
  stage.fail(
    'advice-repairs',
    `the hosts still differ: ${JSON.stringify(statusOn(pick(stage.random, stage.hosts)))}`,
  );
}

async function paste(
  release: Release | undefined,
  host: Host,
  workload: PromiseWorkload,
  monitor: Monitor,
): Promise<void> {
  const { repairs = [], hosts = {} } = release ?? {};
  for (const { action } of repairs) if (action !== 'redeploy') monitor.saw(`advice: ${action}`);
  for (const name of hosts['undeclared'] ?? []) workload.setDeclared(host.stage.host(name), true);
  const [, argument] = repairs[0]?.command?.split(`reeve job run ${JOB} `) ?? [];
  if (argument === undefined) return;
  let hasStarted = false;
  void workload.deploy(host, UNKNOWN_ARGUMENTS.includes(argument) ? 'good-0' : argument).finally(() => {
    hasStarted = true;
  });
  await passUntil(host.stage, () => hasStarted && workload.unsettled() === undefined, MAX_RUN_MS);
}
