import type { RenderRunRecord } from '../../../api/renderers.ts';
import { ancestorVariable } from '../../../system/programs/processes.ts';
import { sleep } from '../../../system/timers.ts';
import type { AgentClient, CommandContext } from '../../command.ts';

const MAX_WAIT_MS = 30_000;
const POLL_MS = 100;

/** Runs a renderer. If the agent has not reached its cluster yet, as during a boot, waits for that and runs it again. */
export async function runAfterStartup(
  name: string,
  client: AgentClient,
  { env, out, screen }: CommandContext,
): Promise<RenderRunRecord> {
  const first = await client.runRenderer(name);
  // A script that the agent runs would delay the events or the render behind it, and could exceed its timeout.
  const isInherited = (key: string): boolean => (env[key] ?? ancestorVariable(key)) !== undefined;
  if (!isStarting(first) || ['SERF_SELF_NAME', 'REEVE_SELF_NAME'].some(isInherited)) return first;
  if (screen.showsErrors)
    out.error(`Waiting up to ${MAX_WAIT_MS / 1_000} s for the agent to get the cluster's state...`);
  const until = performance.now() + MAX_WAIT_MS;
  do await sleep(POLL_MS);
  while (
    performance.now() < until &&
    isStarting((await client.renderers()).find((renderer) => renderer.name === name))
  );
  return await client.runRenderer(name);
}

function isStarting(record: Pick<RenderRunRecord, 'holds'> | undefined): boolean {
  return record?.holds.some(({ guard }) => guard === 'settle') === true;
}
