// Predicts for `config check` whether an agent would refuse to start, because it has neither a gossip key nor consent.

import { basename, resolve } from 'node:path';
import type { AgentConfig } from '../../agent/config/config.ts';
import { systemHost } from '../../agent/config/host.ts';
import { readConfiguration } from '../../agent/config/load.ts';
import { type Diagnostic, diagnosticOf } from '../../agent/config/read/diagnostic.ts';
import { type FixableError, isSerf } from '../../base/message.ts';
import { hasGossipKey } from '../../features/jobs/signing/unsigned.ts';
import { plainRefusal } from '../../runtime/plain-consent.ts';
import type { Environment } from '../../system/programs/run-program.ts';
import type { SetupContext } from '../context.ts';
import { agentProcessOf, launchOf } from './agent-command-line.ts';

export interface KeylessOutlook {
  readonly faults: readonly Diagnostic[];
  /** True if the start depends on flags or variables that this command cannot see. */
  readonly isUncertain: boolean;
}

const NO_REFUSAL: KeylessOutlook = { faults: [], isUncertain: false };
const UNCERTAIN: KeylessOutlook = { faults: [], isUncertain: true };

/**
 * Files are often checked on another machine, or without the variables of their agent. A refusal is therefore an error only
 * if an agent that reads one of `paths` is running, and shows its flags and variables.
 */
export async function keylessOutlook(
  config: AgentConfig | undefined,
  paths: readonly string[],
  context: SetupContext,
): Promise<KeylessOutlook> {
  if (isSerf(context) || refusalOf(config, context.env) === undefined) return NO_REFUSAL;
  for (const path of paths.map((given) => resolve(given))) {
    const agent = agentProcessOf(path);
    if (agent === undefined) continue;
    const { flags, env, hasHiddenKey } = await launchOf(path, context);
    if (hasHiddenKey || agent.words.slice(0, 2).some((word) => basename(word) === 'serf')) return NO_REFUSAL;
    // The variables of another user's process cannot be read.
    if (Object.keys(env).length === 0) return UNCERTAIN;
    const next = await readConfiguration(flags, env, systemHost);
    if (next.config === undefined) return UNCERTAIN;
    const refusal = refusalOf(next.config, env);
    return refusal === undefined ? NO_REFUSAL : { faults: [diagnosticOf(refusal)], isUncertain: false };
  }
  return UNCERTAIN;
}

function refusalOf(config: AgentConfig | undefined, env: Environment): FixableError | undefined {
  if (config === undefined || config.isPackaged || hasGossipKey(config)) return undefined;
  return plainRefusal('agent', config.bind.ip, env);
}
