/** The files of lost events: the journal, and the `lost-events.json` of an earlier release. */
export const emptyDisk = () => ({ old: undefined, journal: [] });

/** Returns a `LossStorage` on `disk`, and what has been written to it. */
export function storageOn(disk, isRestarted = false) {
  const written = { bytes: 0, records: 0, syncs: 0 };
  const stored = (json) => {
    written.bytes += JSON.stringify(json ?? '').length;
    written.records += 1;
    return json && JSON.parse(JSON.stringify(json));
  };
  const open = ({ parse, current }) => ({
    initial: disk.old && parse(disk.old),
    save: () => Object.assign(disk, { old: stored(current(false)) }),
  });
  let all = () => [];
  const journal = {
    load: (records) => {
      all = records;
      return disk.journal;
    },
    save: async (record) => disk.journal.push(stored(record)),
    rewrite: async () => Object.assign(disk, { journal: stored(all()) }),
    sync: async () => {
      written.syncs += 1;
    },
    whyUnsaved: async () => disk.failure,
  };
  return { storage: { stores: { hasDirectory: true, isRestarted, open }, journal }, written };
}
