import { agentArguments } from '../../../system/programs/processes.ts';
import { exitText, runProgram } from '../../../system/programs/run-program.ts';
import { hasServiceUnit } from '../../../system/systemd/installed-unit.ts';
import { readServiceRecord } from '../../../system/systemd/service-record.ts';
import { unitProperties } from '../../../system/systemd/systemctl.ts';
import { sleep } from '../../../system/timers.ts';
import { type CommandContext, failure } from '../../command.ts';
import { ownCommand } from '../../own-command.ts';
import { requestReload, showReload } from './request.ts';

const MAX_START_MS = 60_000;
const MAX_CHECK_MS = 60_000;
const MAX_CHECK_BYTES = 65_536;
const POLL_MS = 200;

export async function isServiceStarting(): Promise<boolean> {
  if (!hasServiceUnit()) return false;
  const unit = await unitProperties('SubState').catch(() => undefined);
  return unit?.SubState.startsWith('start') === true;
}

/** Reloads the agent of the systemd service, wherever it listens and whatever its RPC key is. */
export async function reloadService(context: CommandContext): Promise<void> {
  // systemd sets MAINPID for ExecReload, so a unit with another name reloads its own agent.
  const { MAINPID: given, RUNTIME_DIRECTORY: ownDirectory = '' } = context.env;
  const pid = given === undefined ? await awaitServiceStart() : Number(given);
  if (pid === 0)
    throw failure(
      "Error reloading: reeve.service is not running; start it with 'systemctl enable --now reeve'",
    );
  const read = () => readServiceRecord(given === undefined ? undefined : ownDirectory || '/nonexistent');
  const first = read();
  const flags = () => {
    const { rpcAddress = '', rpcAuth = '' } = read() ?? first ?? {};
    return { 'rpc-addr': rpcAddress, 'rpc-auth': rpcAuth };
  };
  const record = first && (await requestReload(context, { flags, isStarting: isServiceStarting }));
  if (record === undefined) await reloadBySignal(pid, context);
  else showReload(record, context);
}

/** Waits while the service is starting, and returns its PID, or 0 if it is not running. */
export async function awaitServiceStart(): Promise<number> {
  const until = performance.now() + MAX_START_MS;
  while (await isServiceStarting()) {
    if (performance.now() > until)
      throw failure("reeve.service is still starting; see 'journalctl -u reeve'");
    await sleep(POLL_MS);
  }
  return Number((await unitProperties('MainPID')).MainPID);
}

/** Reloads an agent that cannot report the result. A check of its configuration takes the place of that report. */
async function reloadBySignal(pid: number, { env, out }: CommandContext): Promise<void> {
  try {
    if (!(pid > 1)) throw new RangeError('not the PID of an agent');
    process.kill(pid, 0);
  } catch (error) {
    throw failure(
      `Error reloading: cannot send a signal to process ${pid}; run the command with sudo`,
      error,
    );
  }
  const { exit, stderr } = await runProgram({
    argv: [...ownCommand(), 'config', 'check', ...agentArguments(pid)],
    env,
    timeoutMs: MAX_CHECK_MS,
    keepBytes: MAX_CHECK_BYTES,
  });
  if (exitText(exit) !== undefined)
    throw failure(`Error reloading: the agent keeps its previous configuration.\n${stderr.trim()}`);
  process.kill(pid, 'SIGHUP');
  out.line(
    `The configuration is valid, and process ${pid} was sent SIGHUP. This agent cannot confirm the reload; its log has the result.`,
  );
}
