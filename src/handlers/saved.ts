import * as s from '../api/schema.ts';
import { MEMBER_EVENT_TYPES } from '../events/event.ts';
import { eventJson, memberJson } from '../events/json.ts';
import { RecordFile, type RecordStore, type RecordStores } from '../system/platform/record-file.ts';
import { type LedgerState, MARK_STATES, type MemberRecord } from './core/types.ts';
import type { Job } from './handler.ts';
import { eventOfJson, MEMBER, memberOfJson } from './input/event-json.ts';

/** The formats in which the handlers' members and queues outlive the process. Later releases read them. */

const SAVED_MEMBER = s.object({ id: s.count, member: MEMBER, handlers: s.texts });
export type SavedMember = s.Infer<typeof SAVED_MEMBER>;

export function memberFile(
  path: string,
  stores: RecordStores,
  warn: (text: string) => void,
): RecordStore<SavedMember> {
  const what = 'record of the members that handlers list';
  return new RecordFile({ path, what, isRecord: s.guard(SAVED_MEMBER), isDurable: true, stores, warn });
}

export function savedMember(record: MemberRecord): SavedMember {
  return { ...record, member: memberJson(record.member) };
}

export function readMembers(saved: readonly SavedMember[]): MemberRecord[] {
  // Parsing fills in the defaults, which the file's type guard does not.
  const records = s.parse(s.list(SAVED_MEMBER), saved) ?? [];
  return records.map((record) => ({ ...record, member: memberOfJson(record.member) }));
}

/** What `reeve restart` passes on. Times are on the host's monotonic clock. */
export interface CarriedWork {
  readonly ledger: LedgerState;
  readonly jobs: readonly (Job & { readonly key: string })[];
}

const NOTICE_FIELDS = { id: s.count, type: s.oneOf(MEMBER_EVENT_TYPES), at: s.number };
const MARK = s.object({
  state: s.oneOf(MARK_STATES),
  settledId: s.count,
  joinedId: s.optional(s.count),
  failure: s.optional(s.object({ ...NOTICE_FIELDS, isExpired: s.optional(s.flag) })),
});
const CARRIED_WORK = s.object({
  ledger: s.object({
    lastId: s.count,
    live: s.texts,
    unseen: s.texts,
    entries: s.list(s.object({ id: s.count, member: MEMBER, marks: s.map(MARK) })),
    notices: s.list(
      s.object({
        ...NOTICE_FIELDS,
        key: s.text,
        member: MEMBER,
        isCatchUp: s.flag,
        isHeld: s.flag,
        overtakenBy: s.texts,
      }),
    ),
  }),
  jobs: s.list(
    s.object({
      key: s.text,
      event: s.unknown,
      notices: s.optional(s.list(s.count)),
      attempt: s.optional(s.count),
      retryAt: s.optional(s.number),
    }),
  ),
});

export function workJson({ ledger, jobs }: CarriedWork): object {
  return {
    ledger: mapMembers(ledger, memberJson),
    jobs: jobs.map(({ cause: _cause, settled: _settled, ...job }) => ({
      ...job,
      event: eventJson(job.event),
    })),
  };
}

/** Returns undefined unless a restart has passed the work on. Releases up to 0.5.0 never do. */
export function workOfJson(json: unknown): CarriedWork | undefined {
  const work = s.parse(CARRIED_WORK, json);
  if (work === undefined) return undefined;
  return {
    ledger: mapMembers(work.ledger, memberOfJson),
    jobs: work.jobs.flatMap((job) => {
      const event = eventOfJson(job.event);
      return event === undefined ? [] : { ...job, event, cause: 'event' };
    }),
  };
}

function mapMembers<A, B>(state: LedgerState<A>, convert: (member: A) => B): LedgerState<B> {
  return {
    ...state,
    entries: state.entries.map((entry) => ({ ...entry, member: convert(entry.member) })),
    notices: state.notices.map((notice) => ({ ...notice, member: convert(notice.member) })),
  };
}
