import { missingPlainFile } from '../../api/earlier-texts.ts';
import type { HealthRecord } from '../../api/health.ts';
import { JOB_ID_VARIABLE } from '../../api/jobs.ts';
import { lockoutText, scheduledText } from '../../api/restart.ts';
import { warn } from '../../base/message.ts';
import { ancestorVariable } from '../../system/programs/processes.ts';
import { startTimer } from '../../system/timers.ts';
import {
  type CommandContext,
  defineCommand,
  EXIT,
  explained,
  failure,
  usageError,
  withAgent,
} from '../command.ts';
import { type FlagValues, RPC_FLAGS } from '../flags.ts';
import { scheduleRestart } from './handlers/caller.ts';
import { isDrift, ownHealth } from './keys/drift.ts';
import { TASK_VARIABLE } from './service-restart/task.ts';

/** If the restart takes longer than this, the command explains the delay (only on a terminal). */
const SLOW_MS = 3_000;

/** `restart`: replaces the agent's process. The old process replies once the new process is serving requests. */
export const command = defineCommand({
  command: 'restart',
  examples: [
    ['', 'Restart the agent after an upgrade or a configuration change'],
    ['-service', 'Apply a new or changed systemd drop-in'],
  ],
  describe: [
    'Restarts the agent without leaving the cluster and without giving up its duties. The new process runs the currently installed reeve with the same arguments as the old process. Other members see no failure.',
    'If the new program rejects the configuration or does not start, the old agent keeps running. It also keeps running if a changed gossip key, or a missing /etc/reeve/plain, would cut the host off from its peers. Handlers that are still running get 30 seconds to finish. The command returns when the new process serves requests, and exits 1 if the restart failed.',
    'A job that runs in its own systemd unit continues during the restart. The restart waits for other jobs, up to their timeouts. If you call this command from such a job, the command returns as soon as the new program has accepted the configuration. The agent then restarts when the job has ended.',
    "If a handler's run calls this command, also through sudo or apt, the restart is scheduled in the same way, and begins when that run has ended. This does not apply to a persistent handler.",
    "A plain restart does not apply systemd drop-ins. With -service, the command runs 'systemctl daemon-reload', waits for jobs that have no unit of their own, hands over the duties that another member can take, and restarts reeve.service, also without leaving the cluster. If the unit does not start, or would lock the host out with another gossip key, the command renames each new or changed drop-in to FILE.failed, restores the previous drop-ins, starts the service again and exits 1. That restart continues if the command is interrupted.",
  ].join('\n\n'),
  builder: {
    service: {
      type: 'boolean',
      describe:
        'Restart the systemd service, which applies its drop-ins. Needs root, but no RPC address or key.',
    },
    ...RPC_FLAGS,
  },
  handler: async (flags, context) => {
    const isWorker = context.env[TASK_VARIABLE] !== undefined;
    const health = isWorker ? undefined : await withAgent(context, flags, ownHealth).catch(() => undefined);
    await refuseClosing(health, flags, context);
    const code = await (flags.service
      ? restartUnit(flags['rpc-addr'], context)
      : restartProcess(flags, context));
    const drift = health?.problems.find(isDrift);
    if (drift !== undefined)
      warn(
        context,
        `before this restart, ${drift.text}.`,
        `If the host stays alone, run '${context.program} join -force TOKEN' with the output of '${context.program} token -q' on another member.`,
      );
    return code;
  },
});

function restartProcess(flags: FlagValues<typeof RPC_FLAGS>, context: CommandContext): Promise<number> {
  return withAgent(context, flags, async (client) => {
    const id = context.env[JOB_ID_VARIABLE] ?? ancestorVariable(JOB_ID_VARIABLE);
    if (id !== undefined) {
      const { scheduled } = await explained('Error restarting', client.call('restart-after-job', { id }));
      if (scheduled) {
        context.out.line(`Restart scheduled: the agent restarts when the job of run ${id} has ended`);
        return EXIT.ok;
      }
    }
    const handler = await scheduleRestart(context, flags, false);
    if (handler !== undefined) {
      context.out.line(scheduledText(handler));
      return EXIT.ok;
    }
    const notice = startTimer(() => {
      if (context.screen.showsErrors) context.out.error('Waiting for running jobs and handlers to finish...');
    }, SLOW_MS);
    const restarted = client.call('restart').finally(() => clearTimeout(notice));
    const { pid, version } = await explained('Error restarting', restarted);
    context.out.line(`Restart complete: reeve ${version} is running as process ${pid}`);
    return EXIT.ok;
  });
}

async function restartUnit(address: string, context: CommandContext): Promise<number> {
  if (address !== '') throw usageError('Give either -service or -rpc-addr.');
  const task = context.env[TASK_VARIABLE];
  if (task !== undefined) return (await import('./service-restart/worker.ts')).runWorker(task, context);
  const { restartService } = await import('./service-restart/launch.ts');
  context.out.line(await restartService(context));
  return EXIT.ok;
}

/** An agent of 3.0.0 does not refuse this restart itself. An agent that cannot answer must still restart. */
async function refuseClosing(
  health: HealthRecord | undefined,
  flags: FlagValues<typeof RPC_FLAGS>,
  context: CommandContext,
): Promise<void> {
  const missing = health && missingPlainFile(health);
  if (missing === undefined) return;
  const members = await withAgent(context, flags, (client) => client.members());
  if (members.filter(({ status }) => status !== 'left').length > 1)
    throw failure(`Error restarting: ${lockoutText(missing)}\nThe agent keeps running.`);
}
