import { type ClusterFacts, diagnose } from '../../../../src/api/diagnosis.ts';
import type { MemberRecord } from '../../../../src/api/health.ts';
import type { ServiceRecord } from '../../../../src/api/services.ts';
import { type Headline, headlineOf } from '../../../../src/servers/ui/model/headline.ts';
import { factsOf } from '../../../../src/servers/ui/model/members.ts';

type Facts = Partial<Omit<ClusterFacts, 'members' | 'services'>> & { services?: readonly ServiceRecord[] };

/** Returns the headline that the page shows for these replies of the agent. */
export function headlineFor(members: readonly MemberRecord[], facts: Facts = {}): Headline {
  const { services = [], problems = [] } = facts;
  return headlineOf(
    diagnose({ ...facts, members: members.map(factsOf), services, problems }),
    members,
    services,
  );
}
