// The format of the ledger's records in the state directory. It must stay compatible, because other releases read it.

import * as s from '../../api/schema.ts';
import type { Millis } from '../../base/machine.ts';
import { MEMBER_EVENT_TYPES } from '../../events/event.ts';
import { memberJson } from '../../events/json.ts';
import type { Clock } from '../../system/platform/clock.ts';
import { RecordFile, type RecordStore, type RecordStores } from '../../system/platform/record-file.ts';
import { MEMBER, memberOfJson } from '../input/event-json.ts';
import { afterReboot } from './ledger/records.ts';
import type { LedgerRecord } from './ledger/types.ts';

const SAVED_MEMBER = s.object({
  id: s.count,
  member: MEMBER,
  handlers: s.texts,
  told: s.optional(s.map(s.oneOf(MEMBER_EVENT_TYPES))),
  unsynced: s.optional(s.texts),
  /** The ID of the boot in which `unsynced` was written. Another ID at the next start may indicate a power cut. */
  bootId: s.optional(s.text),
  isStopped: s.optional(s.flag),
  /** When each handler's removal of the member first failed, in Unix milliseconds. */
  failingSince: s.optional(s.map(s.number)),
  hasFailed: s.optional(s.flag),
});
export type SavedMember = s.Infer<typeof SAVED_MEMBER>;

export function memberFile(
  path: string,
  stores: RecordStores,
  warn: (text: string) => void,
): RecordStore<SavedMember> {
  const what = 'record of the members that handlers list';
  return new RecordFile({
    path,
    what,
    isRecord: s.guard(SAVED_MEMBER),
    isDurable: true,
    isEssential: true,
    stores,
    warn,
  });
}

export interface Boot {
  readonly clock: Pick<Clock, 'wall' | 'hostNow'>;
  /** Identifies the current boot of the host. Undefined if the system provides no boot ID. */
  readonly bootId?: string | undefined;
}

export function savedMember(record: LedgerRecord, { clock, bootId }: Boot): SavedMember {
  return {
    ...record,
    member: memberJson(record.member),
    ...(record.unsynced && bootId !== undefined && { bootId }),
    ...failureTimes(record, (at) => Math.round(clock.wall() - (clock.hostNow() - at))),
  };
}

export function readMembers(saved: readonly SavedMember[], { clock, bootId }: Boot): LedgerRecord[] {
  // Parsing fills in the defaults, which the file's type guard does not.
  return (s.parse(s.list(SAVED_MEMBER), saved) ?? []).map(({ bootId: savedBootId, ...json }) => {
    const record = {
      ...json,
      member: memberOfJson(json.member),
      ...failureTimes(json, (at) => clock.hostNow() - Math.max(0, clock.wall() - at)),
    };
    return record.unsynced !== undefined && savedBootId !== bootId ? afterReboot(record) : record;
  });
}

type FailureTimes = Pick<LedgerRecord, 'failingSince'>;

function failureTimes({ failingSince }: FailureTimes, convert: (at: Millis) => Millis): FailureTimes {
  if (failingSince === undefined) return {};
  return {
    failingSince: Object.fromEntries(Object.entries(failingSince).map(([key, at]) => [key, convert(at)])),
  };
}
