// Predicts whether an agent would refuse its next start, because it has neither a gossip key nor consent.

import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import type { AgentConfig } from '../../agent/config/config.ts';
import { systemHost } from '../../agent/config/host.ts';
import { peekConfig } from '../../agent/config/load.ts';
import { type Diagnostic, diagnosticOf } from '../../agent/config/read/diagnostic.ts';
import { type FixableError, isSerf } from '../../base/message.ts';
import { hasTokenVariable, TOKEN_CONFIG_FILE } from '../../base/token-text.ts';
import { hasGossipKey } from '../../features/jobs/signing/unsigned.ts';
import { plainRefusal } from '../../runtime/plain-consent.ts';
import type { ProcessEntry } from '../../system/programs/local-agents.ts';
import type { Environment } from '../../system/programs/run-program.ts';
import type { SetupContext } from '../context.ts';
import { commandIndex, startOf, unitOfProcess } from './agent-command-line.ts';
import { agentsAwaitingUpgrade, agentsReading } from './running-agents.ts';

export interface KeylessOutlook {
  readonly faults: readonly Diagnostic[];
  /** True if the start depends on flags or variables that this command cannot see. */
  readonly isUncertain: boolean;
  /** The name of the agent that would refuse. */
  readonly node?: string;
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
  if (isSerf(context) || config === undefined || refusalOf(config, context.env) === undefined)
    return NO_REFUSAL;
  const [agent] = paths.flatMap((path) => agentsReading(resolve(path)));
  return agent === undefined ? UNCERTAIN : outlookOf(agent, context);
}

/** Returns the refusals of the agents that still run the program that this one has replaced. */
export async function refusalsAfterUpgrade(context: SetupContext): Promise<readonly KeylessOutlook[]> {
  const outlooks = await Promise.all(agentsAwaitingUpgrade().map((agent) => outlookOf(agent, context)));
  return outlooks.filter(({ faults }) => faults.length > 0);
}

async function outlookOf(agent: ProcessEntry, context: SetupContext): Promise<KeylessOutlook> {
  const { words, pid } = agent;
  const { flags, hasHiddenKey, env: running } = await startOf(agent, context);
  if (hasHiddenKey || basename(words[commandIndex(words) - 1] ?? '') === 'serf') return NO_REFUSAL;
  if (Object.keys(running).length === 0) return UNCERTAIN;
  // A variable that was added to the unit applies at the next boot.
  const env = { ...running, ...unitOfProcess(pid)?.env };
  const { config } = await peekConfig(flags, env, systemHost);
  if (config === undefined) return UNCERTAIN;
  const refusal = refusalOf(config, env);
  if (refusal === undefined) return NO_REFUSAL;
  return { faults: [diagnosticOf(refusal)], isUncertain: false, node: config.nodeName };
}

function refusalOf(config: AgentConfig, env: Environment): FixableError | undefined {
  if (config.isPackaged || hasGossipKey(config) || hasTokenKey(config, env)) return undefined;
  return plainRefusal('restart', config.bind.ip, env);
}

/** `run` adds the key of a join token to its flags, so the key is in neither the command line nor the files. */
function hasTokenKey({ values }: AgentConfig, env: Environment): boolean {
  const isSaved = values.state_dir !== '' && existsSync(resolve(values.state_dir, TOKEN_CONFIG_FILE));
  return isSaved || hasTokenVariable(env);
}
