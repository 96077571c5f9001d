import type { MemberRecord } from '../../api/health.ts';
import type { HistoryEntry } from '../../api/history.ts';
import { HEALTH_TAG, MAINT_TAG, outOfService } from '../../api/service.ts';

/** What a live member says against itself. All but `warning` take it out of service. */
export type ServiceStatus = 'maintenance' | 'failing' | 'warning';

/** In the list, where there is room for two words. */
export const SERVICE_STATUS_LABELS: Readonly<Record<ServiceStatus, string>> = {
  maintenance: 'maintenance',
  failing: 'checks fail',
  warning: 'checks warn',
};

/** Undefined for a member that is well, and for one that is not alive. */
export function serviceStatusOf({
  status,
  tags,
}: Pick<MemberRecord, 'status' | 'tags'>): ServiceStatus | undefined {
  const why = outOfService({ status, tags: new Map(Object.entries(tags)) });
  if (why === 'gone') return undefined;
  return why ?? (tags[HEALTH_TAG] === 'warning' ? 'warning' : undefined);
}

/** True for a live member that should get no work. */
export function isOut(member: Pick<MemberRecord, 'status' | 'tags'>): boolean {
  const unfit = serviceStatusOf(member);
  return unfit === 'maintenance' || unfit === 'failing';
}

/** What changed tags say of a member's fitness, after its name; empty where they say nothing of it. */
export function describeServiceChange({
  changed = [],
  tags = {},
}: Pick<HistoryEntry, 'changed' | 'tags'>): string {
  const maint = tags[MAINT_TAG] ?? '';
  const verdicts: Readonly<Record<string, string>> = {
    failing: 'is out of service: checks are failing',
    warning: 'is in service, but checks warn',
    passing: 'is in service: checks pass',
  };
  return [
    ...(changed.includes(MAINT_TAG)
      ? [maint === '' ? 'is out of maintenance' : `is in maintenance: ${maint}`]
      : []),
    ...(changed.includes(HEALTH_TAG) ? [verdicts[tags[HEALTH_TAG] ?? ''] ?? 'no longer has checks'] : []),
  ].join(', ');
}
