// After an upgrade that has failed, the old agent answers, and only this newer program knows that it would not start.

import type { HealthProblem, HealthRecord } from '../../../api/health.ts';
import { PLAIN_FILE } from '../../../base/plain-file.ts';
import { VERSION } from '../../../base/release.ts';
import { CREATE_PLAIN_FILE, DEFAULT_CONFIG_DIR } from '../../../system/systemd/installed-unit.ts';
import type { AgentClient, CommandContext } from '../../command.ts';

/** The reason is omitted, because it may quote the configuration. */
const REJECTED: HealthProblem = {
  what: 'upgrade',
  severity: 'warning',
  text: `the installed reeve ${VERSION} rejects the configuration, so another release is still running, and no agent will start at the next boot`,
  next: "to see the reason, run 'reeve config check'; fix the configuration, and then run 'reeve restart'",
};

const NO_CONSENT: HealthProblem = {
  what: 'upgrade',
  severity: 'warning',
  text: `this agent has neither a gossip key nor ${PLAIN_FILE}, so the installed reeve ${VERSION} will not start at the next boot`,
  next: `to stay in a cluster without encryption, run '${CREATE_PLAIN_FILE} && sudo reeve restart'`,
};

/** Make this the last request on the connection, because the agent may refuse it. */
export async function failedUpgradeProblems(
  client: AgentClient,
  { version, node }: HealthRecord,
  context: CommandContext,
): Promise<readonly HealthProblem[]> {
  if (version === VERSION) return [];
  // Loaded on first use, because the modules import much of the agent.
  const { refusalsAfterUpgrade } = await import('../../../setup/host/keyless.ts');
  const { rejectsConfiguration } = await import('../../../setup/host/rejected-config.ts');
  if ((await refusalsAfterUpgrade(context)).some((refused) => refused.node === node)) return [NO_CONSENT];
  // Only privileged users may ask for the paths.
  const { paths } = await client.call('tag-sources').catch(() => ({ paths: [DEFAULT_CONFIG_DIR] }));
  const [path] = paths;
  if (path === undefined) return [];
  return (await rejectsConfiguration(path, context)) ? [REJECTED] : [];
}
