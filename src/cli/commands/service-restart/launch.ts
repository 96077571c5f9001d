import { randomBytes } from 'node:crypto';
import { chmodSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { tryOr } from '../../../base/try-or.ts';
import { replaceFile } from '../../../system/files/files.ts';
import { lineageOf } from '../../../system/programs/lineage.ts';
import { exitText, runProgram } from '../../../system/programs/run-program.ts';
import { hasServiceUnit } from '../../../system/systemd/installed-unit.ts';
import { isInService, readServiceRecord } from '../../../system/systemd/service-record.ts';
import { RELAY_DIRECTORY } from '../../../system/systemd/service-restart.ts';
import { startTimer } from '../../../system/timers.ts';
import { type CommandContext, failure } from '../../command.ts';
import { ownCommand } from '../../own-command.ts';
import { scheduleRestart } from '../handlers/caller.ts';
import { TASK_VARIABLE, type Task, type TaskResult, taskPath } from './task.ts';

/** If the restart takes longer than this, the command explains the delay (only on a terminal). */
const SLOW_MS = 5_000;
const MAX_ERROR_BYTES = 4_096;

/** Other users can reach a socket that was given to them, but cannot list the directory. */
export function makeRelayDirectory(): void {
  mkdirSync(RELAY_DIRECTORY, { recursive: true, mode: 0o711 });
  chmodSync(RELAY_DIRECTORY, 0o711);
}

/** Returns true if a handler's run has called this command. `sudo` may have moved the command out of the service. */
async function spareCallingRun(context: CommandContext): Promise<boolean> {
  const record = readServiceRecord();
  if (record === undefined || !lineageOf(process.pid).some(isInService)) return false;
  const flags = { 'rpc-addr': record.rpcAddress, 'rpc-auth': record.rpcAuth };
  return (await scheduleRestart(context, flags, true)) !== undefined;
}

/**
 * Restarts reeve.service without leaving the cluster. The work is done in a transient unit, so that it neither ends with
 * the operator's session nor with the service.
 * @returns the line that reports the success
 */
export async function restartService(context: CommandContext, task?: Task): Promise<string> {
  const { env, out, screen } = context;
  if (!hasServiceUnit())
    throw failure("Error restarting: reeve.service is not installed on this host; use 'reeve restart'");
  if (process.getuid?.() !== 0)
    throw failure('Error restarting: only root can restart the service; use sudo');
  // The restart waits for the agent's jobs and handlers, so they cannot wait for the restart.
  const isScheduled = (await spareCallingRun(context)) || isInService();
  const id = randomBytes(4).toString('hex');
  const unit = `reeve-restart-${id}`;
  if (task !== undefined) {
    makeRelayDirectory();
    await replaceFile(taskPath(id, 'task'), Buffer.from(JSON.stringify(task)), 0o600);
  }
  const notice = startTimer(() => {
    if (screen.showsErrors)
      out.error(
        'Waiting for jobs, duties and the service. The restart continues if you interrupt this command.',
      );
  }, SLOW_MS);
  const { exit, stderr } = await runProgram({
    argv: [
      ...['systemd-run', '--quiet', '--collect', `--unit=${unit}`, '--property=Type=oneshot'],
      '--description=Restart reeve without leaving the cluster',
      ...(isScheduled ? ['--no-block'] : []),
      `--setenv=${TASK_VARIABLE}=${id}`,
      ...['--', ...ownCommand(), 'restart', '-service'],
    ],
    env,
    timeoutMs: Number.POSITIVE_INFINITY,
    keepBytes: MAX_ERROR_BYTES,
  }).finally(() => clearTimeout(notice));
  if (isScheduled && exitText(exit) === undefined)
    return `Restart scheduled: the service restarts when its jobs and handlers have ended; 'journalctl -u ${unit}' shows the result`;
  const path = taskPath(id, 'result');
  const result = tryOr(() => JSON.parse(readFileSync(path, 'utf8')) as TaskResult, undefined);
  if (result !== undefined) rmSync(path);
  if (result?.isDone === true) return result.text;
  const unknown = `${stderr.trim() || exitText(exit)}\nSee 'journalctl -u ${unit}' and 'systemctl status reeve'.`;
  throw failure(`Error restarting: ${result?.text ?? unknown}`);
}
