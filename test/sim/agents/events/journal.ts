import type { JournalRecord } from '../../../../src/handlers/user-events/journal-records.ts';
import type { JournalFile } from '../../../../src/handlers/user-events/lost-journal.ts';
import type { RecordStores } from '../../../../src/system/platform/record-file.ts';
import type { Agent } from '../agent.ts';

const NAME = 'all-lost-events.json';

/** Simulates the journal's file. It writes only the records that it is given, so that a missing change loses data. */
export function simulatedJournal({ process, host }: Agent, stores: RecordStores): JournalFile {
  const disk = process.disk(String(host.config['state_dir']));
  const writer = stores.writer(NAME, {
    what: 'state',
    subject: 'the lost events',
    consequence: 'a crash loses them',
  });
  let all = (): readonly JournalRecord[] => [];
  let records: readonly JournalRecord[] = [];
  const write = (next: readonly JournalRecord[]) => {
    records = next;
    return writer.write((signal) => disk.write(NAME, Buffer.from(JSON.stringify(records)), signal));
  };
  return {
    load(current) {
      all = current;
      const carried = stores.carry(`unsaved-${NAME}`, all) as JournalRecord[] | undefined;
      records = carried ?? JSON.parse(Buffer.from(disk.read(NAME) ?? '[]').toString());
      return records;
    },
    save: (record) => write([...records, record]),
    rewrite: () => write(all()),
  };
}
