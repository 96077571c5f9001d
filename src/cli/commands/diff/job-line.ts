// The warning of `job run` about targets whose job differs.

import type { InventoryEntry } from '../../../api/inventory.ts';
import type { JobCandidate } from '../../../api/jobs.ts';
import type { MemberAnswer } from '../../../api/remote.ts';
import { listed } from '../../../base/format.ts';
import { warn } from '../../../base/message.ts';
import { type CommandContext, withAgent } from '../../command.ts';
import type { FlagValues, RPC_FLAGS } from '../../flags.ts';
import type { Difference } from './compare.ts';
import { diffReport } from './report.ts';

const MAX_WAIT_MS = 2_000;

/** Prints one line if the job differs among targets of one role. A failure prints nothing, and never stops the run. */
export async function warnOfDifferences(
  context: CommandContext,
  flags: FlagValues<typeof RPC_FLAGS>,
  job: string,
  targets: readonly JobCandidate[],
): Promise<void> {
  const nodes = targets.filter(({ obstacle }) => obstacle === undefined).map(({ node }) => node);
  if (nodes.length < 2) return;
  const call = { operation: 'inventory', request: JSON.stringify({ job }), nodes, tags: ['role=.+'] };
  // An agent of 3.0.0 closes the connection after this request, so the run must not share it.
  const reply = await withAgent(context, flags, (client) =>
    client.call('on-members', { ...call, waitMs: MAX_WAIT_MS }),
  ).catch(() => undefined);
  const answers = (reply?.answers ?? []) as readonly MemberAnswer<readonly InventoryEntry[]>[];
  const { groups } = diffReport(answers, { byRole: true, ignored: [] });
  const differences = groups.flatMap((group) => group.differences);
  if (differences.length > 0)
    warn(context, differenceText(job, differences), `To compare the hosts, run '${context.program} diff'.`);
}

function differenceText(job: string, differences: readonly Difference[]): string {
  const items = new Set(differences.map(({ field, file }) => field ?? file ?? 'declaration'));
  const hosts = new Set(differences.flatMap(fewerHosts).sort());
  return `the job '${job}' differs among its targets (${listed([...items])} on ${listed([...hosts])}).`;
}

/** The hosts outside the majority, or all hosts if there is none. */
function fewerHosts({ variants }: Difference): readonly string[] {
  const [largest, second] = variants;
  const hasMajority = largest?.hosts.length !== second?.hosts.length;
  return variants.slice(hasMajority ? 1 : 0).flatMap(({ hosts }) => hosts);
}
