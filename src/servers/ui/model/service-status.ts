import type { MemberRecord } from '../../../api/health.ts';
import type { HistoryEntry } from '../../../api/history.ts';
import { HEALTH_TAG, MAINT_TAG, outOfService } from '../../../api/service.ts';

/** A problem that an alive member announces. Every status except `warning` takes the member out of service. */
export type ServiceStatus = 'maintenance' | 'failing' | 'warning';

export const SERVICE_STATUS_LABELS: Readonly<Record<ServiceStatus, string>> = {
  maintenance: 'maintenance',
  failing: 'checks fail',
  warning: 'checks warn',
};

/** Returns the problem that a member announces. Returns undefined if the member is healthy or is not alive. */
export function serviceStatusOf({
  status,
  tags,
}: Pick<MemberRecord, 'status' | 'tags'>): ServiceStatus | undefined {
  const why = outOfService({ status, tags: new Map(Object.entries(tags)) });
  if (why === 'gone') return undefined;
  return why ?? (tags[HEALTH_TAG] === 'warning' ? 'warning' : undefined);
}

/** True if the member is alive but out of service. */
export function isOut(member: Pick<MemberRecord, 'status' | 'tags'>): boolean {
  const unfit = serviceStatusOf(member);
  return unfit === 'maintenance' || unfit === 'failing';
}

/** Describes a change of service status, as a phrase after the member's name. Empty if only other tags changed. */
export function describeServiceChange({
  changed = [],
  tags = {},
}: Pick<HistoryEntry, 'changed' | 'tags'>): string {
  const maint = tags[MAINT_TAG] ?? '';
  const verdicts: Readonly<Record<string, string>> = {
    failing: 'is out of service: checks are failing',
    warning: 'is in service, but its checks report a warning',
    passing: 'is in service: checks pass',
  };
  return [
    ...(changed.includes(MAINT_TAG)
      ? [maint === '' ? 'is out of maintenance' : `is in maintenance: ${maint}`]
      : []),
    ...(changed.includes(HEALTH_TAG) ? [verdicts[tags[HEALTH_TAG] ?? ''] ?? 'no longer has checks'] : []),
  ].join(', ');
}
