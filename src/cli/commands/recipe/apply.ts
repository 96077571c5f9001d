import { systemHost } from '../../../agent/config/host.ts';
import { readConfiguration } from '../../../agent/config/load.ts';
import type { PlannedFile } from '../../../recipes/install.ts';
import type { NextStep } from '../../../system/programs/local-agents.ts';
import { agentArguments, unixListenerOf } from '../../../system/programs/processes.ts';
import { readServiceRecord } from '../../../system/systemd/service-record.ts';
import { SERVICE_UNIT, systemctl } from '../../../system/systemd/systemctl.ts';
import { type CommandContext, failure } from '../../command.ts';
import type { FlagValues, RPC_FLAGS } from '../../flags.ts';
import { requestReload, showReload } from '../reload/request.ts';
import { reloadService } from '../reload/service.ts';
import { parseAgentFlags } from '../run.ts';
import { restartService } from '../service-restart/launch.ts';
import type { EarlierFile } from '../service-restart/task.ts';

export interface Change {
  /** The files that are restored if the service does not start. */
  readonly written?: readonly PlannedFile[];
  readonly dropIn?: string | undefined;
}

type AgentFlags = FlagValues<typeof RPC_FLAGS>;

export interface Applied {
  /** The command that describes what was done. */
  readonly command: string;
  readonly isRestart?: boolean;
  /** The RPC address and key of each agent that has confirmed the change. */
  readonly agents: readonly AgentFlags[];
}

/**
 * Performs the next step, as `-now` requests, and waits until the change is in effect. Refuses to start an agent outside
 * systemd, because that agent would stay in the foreground.
 */
export async function applyStep(
  step: NextStep,
  context: CommandContext,
  change: Change = {},
): Promise<Applied> {
  const { command, service } = step;
  // The caller reports the success, possibly as JSON.
  const quiet = { ...context, out: { ...context.out, line: () => undefined } };
  if (service === 'start' || service === 'restart') {
    const undo = (change.written ?? []).map(earlierFile);
    if (service === 'start') await systemctl(['enable', SERVICE_UNIT]);
    await restartService(context, { undo, dropIn: change.dropIn });
    return { command, isRestart: true, agents: serviceAgent() };
  }
  if (service === 'reload') {
    // A drop-in that was removed and added again is still in effect, but systemd would omit it at the next start.
    if (change.written?.some(({ path }) => path === change.dropIn)) await systemctl(['daemon-reload']);
    await reloadService(quiet);
    return { command: `${context.program} reload -service`, agents: serviceAgent() };
  }
  if (step.pids !== undefined) {
    const all: Applied[] = [];
    for (const pid of step.pids) all.push(await reloadProcess(pid, quiet));
    return {
      command: all.map((applied) => applied.command).join('; '),
      agents: all.flatMap((applied) => applied.agents),
    };
  }
  throw failure(
    `-now starts the reeve service, which is not installed on this host. Start an agent manually: ${command}`,
  );
}

export function earlierFile({ path, present, mode }: PlannedFile): EarlierFile {
  return { path, mode, base64: present?.toString('base64') };
}

export function serviceAgent(): readonly AgentFlags[] {
  const record = readServiceRecord();
  return record === undefined ? [] : [{ 'rpc-addr': record.rpcAddress, 'rpc-auth': record.rpcAuth }];
}

/** Finds the RPC socket and key of an agent outside systemd. */
export async function processAgent(pid: number, { env }: CommandContext): Promise<AgentFlags | undefined> {
  const socket = unixListenerOf(pid);
  if (socket === undefined) return undefined;
  const given = parseAgentFlags(agentArguments(pid));
  const { config } = await readConfiguration(given, env, systemHost);
  return { 'rpc-addr': `unix:${socket}`, 'rpc-auth': config?.rpcAuth ?? '' };
}

/** Reloads an agent outside systemd. Falls back to SIGHUP for a Serf agent, and if the RPC key is unknown. */
async function reloadProcess(pid: number, context: CommandContext): Promise<Applied> {
  const flags = await processAgent(pid, context);
  if (flags !== undefined) {
    const record = await requestReload(context, { flags: () => flags }).catch((error: Error) => {
      if (!/Authentication required|Invalid authentication/.test(error.message)) throw error;
    });
    if (record !== undefined) {
      showReload(record, context);
      return { command: `${context.program} reload -rpc-addr=${flags['rpc-addr']}`, agents: [flags] };
    }
  }
  process.kill(pid, 'SIGHUP');
  return { command: `kill -HUP ${pid}`, agents: [] };
}
