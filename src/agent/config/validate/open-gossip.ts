// Warnings about an agent that accepts gossip without a key.

import { isWarning, type Note, type Warning, warning } from '../../../base/notes.ts';
import {
  hasGossipKey,
  refusedJobs,
  refusedJobsText,
  UNSIGNED_JOB_FIX,
} from '../../../features/jobs/signing/unsigned.ts';
import type { AgentConfig } from '../config.ts';

export const NO_KEY = 'no-gossip-key';

/** Warns about what anyone can run through the gossip port, and about the jobs that the agent therefore refuses. */
export function openGossipNotes(config: AgentConfig, hasKey = hasGossipKey(config)): Warning[] {
  if (hasKey && config.values.gossip_verify_incoming) return [];
  const refused = refusedJobs(config.jobs, config);
  const refusal = warning('refused-jobs', `${refusedJobsText(refused)}; ${UNSIGNED_JOB_FIX}`);
  return [...exposureNotes(config, hasKey), ...(refused.length > 0 ? [refusal] : [])];
}

/** No one can reach the handlers of a closed host. */
export function withoutNoKeyWarning(notes: readonly Note[]): readonly Note[] {
  return notes.filter((note) => !isWarning(note, NO_KEY));
}

/**
 * Names the handlers only if the operator has restricted `rpc_others`, and so probably believes that they are protected.
 * An unfinished migration to encryption always gets a warning.
 */
function exposureNotes(config: AgentConfig, hasKey: boolean): Warning[] {
  const { values, merged, serfEntries, namedHandlers, jobs } = config;
  const isChosen = merged.origins.get('rpc_others')?.some(({ source }) => source !== 'default');
  const isStrict = isChosen && (values.rpc_others === 'none' || values.rpc_others === 'read');
  const unsigned = jobs.filter(({ isPublic }) => isPublic).map(({ name }) => name);
  const risks = [
    ...(isStrict && serfEntries.length + namedHandlers.length > 0 ? ['its handlers'] : []),
    ...(unsigned.length > 0 ? [`its unsigned jobs (${unsigned.join(', ')})`] : []),
  ];
  const exposure = `any local user or host that reaches this node can ${risks.length === 0 ? 'join the cluster' : `run ${risks.join(' and ')}`}`;
  if (hasKey)
    return [
      warning(
        'plaintext-accepted',
        `gossip_verify_incoming is off, so plaintext is still accepted: even without the gossip key, ${exposure}.`,
        `To finish the migration, see docs/encryption.md`,
      ),
    ];
  if (risks.length === 0) return [];
  return [
    warning(NO_KEY, `without a gossip key, ${exposure}.`, 'To encrypt the cluster, see docs/encryption.md'),
  ];
}
