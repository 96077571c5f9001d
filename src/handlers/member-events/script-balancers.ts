// Lets a drain wait for the handlers that declare `balancer`. They apply maintenance when they get the `member-update`.

import { MAINT_TAG } from '../../api/service.ts';
import type { MemberInfo } from '../../events/event.ts';
import { memberTypesOf } from '../../events/filter.ts';
import { type Balancer, isInMaintenance, mayList } from '../../view-policy/balancer.ts';
import type { QueuedHandler } from '../handler.ts';
import type { MemberLedger } from './ledger/ledger.ts';

type Ledger = Pick<MemberLedger, 'row' | 'unfinished'>;

/** @param handlers by their key in the ledger */
export function scriptBalancers(
  handlers: ReadonlyMap<string, Pick<QueuedHandler, 'spec'>>,
  ledger: Ledger,
  self: string,
): readonly Balancer[] {
  const declared = [...handlers].filter(
    ([, { spec }]) => spec.isBalancer && memberTypesOf(spec.filters).size > 0,
  );
  // Several handlers may share the events of one list.
  const takesUpdates = declared.some(([, { spec }]) => memberTypesOf(spec.filters).has('member-update'));
  return declared.map(([key, { spec }]) => ({
    label: `handler '${spec.name}'`,
    filter: spec.members,
    isDeclared: true,
    unapplied(member) {
      if (!mayList(spec.members, member, self, undefined)) return undefined;
      if (takesUpdates || !isInMaintenance(member)) return unapplied(ledger, key, spec.name, member);
      return "never learns of maintenance (add member-update to its 'events' on that member, or set 'balancer' to false)";
    },
  }));
}

function unapplied(ledger: Ledger, key: string, name: string, member: MemberInfo): string | undefined {
  const row = ledger.row(member.name);
  // The member's event may still be delayed by coalescing.
  if (row?.state !== 'live' || row.member.tags.get(MAINT_TAG) !== member.tags.get(MAINT_TAG))
    return 'has not applied the change yet';
  if (ledger.unfinished.some((notice) => notice.key === key && notice.member.name === member.name))
    return `is applying the change, or retrying it ('reeve handlers log ${name}' on that member shows its runs)`;
  const { failure, runs = [] } = row.marks.get(key) ?? {};
  if (failure === undefined || runs.some((run) => run.key === key && run.isOk && run.id > failure.id))
    return undefined;
  return `has failed (on that member, see 'reeve handlers log ${name}', and then run 'reeve handlers sync ${name}')`;
}
