import { FIRST_PROTOCOL_WITH_TAGS } from '../../../serf/members/tags.ts';
import type { AgentConfig } from '../config.ts';

/** Warns about settings that do not suit an ephemeral host. */
export function ephemeralNotes({ values, nodeName, duties }: AgentConfig): readonly string[] {
  if (!values.ephemeral) return [];
  if (values.protocol < FIRST_PROTOCOL_WITH_TAGS)
    return [
      `Warning: 'ephemeral' has no effect, because protocol ${values.protocol} cannot gossip its tag. Remove 'protocol'`,
    ];
  return duties
    .filter(({ rule }) => rule.voters.includes(nodeName))
    .map(
      ({ rule }) =>
        `Warning: this host is ephemeral, but is a voter of the duty '${rule.name}'. Its vote is lost when the host is terminated, and without a majority of its voters the duty has no owner. List only permanent hosts in 'voters'`,
    );
}
