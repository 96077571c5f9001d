import type { SavedMember } from '../../../src/handlers/member-events/ledger-file.ts';
import type { RecordStore, RecordStores } from '../../../src/system/platform/record-file.ts';
import type { Agent } from './agent.ts';

const NAME = 'handler-members.json';

/** Simulates the handlers' record file. It writes only records passed to `save`, so that a missing call loses data. */
export class SimMemberStore implements RecordStore<SavedMember> {
  /** The records that are not yet certain to survive a power failure. */
  readonly unsynced = new Set<SavedMember>();
  readonly #records = new Map<number, SavedMember>();
  readonly #stores: RecordStores;
  readonly #disk;
  readonly #writer;
  #isClosed = false;

  constructor({ process, host }: Agent, stores: RecordStores) {
    this.#stores = stores;
    this.#disk = process.disk(String(host.config['state_dir']));
    this.#writer = stores.writer(NAME, {
      what: 'state',
      subject: 'the members',
      consequence: 'a crash loses them',
    });
  }

  load(): readonly SavedMember[] {
    const saved: SavedMember[] = JSON.parse(Buffer.from(this.#disk.read(NAME) ?? '[]').toString());
    for (const record of saved) this.#records.set(record.id, record);
    const carried = this.#stores.carry(`unsaved-${NAME}`, () => [...this.unsynced]) ?? [];
    for (const record of carried as SavedMember[]) void this.save(record);
    return [...this.#records.values()].sort((a, b) => a.id - b.id);
  }

  async save(record: SavedMember): Promise<void> {
    if (this.#isClosed) return;
    this.#records.set(record.id, record);
    this.unsynced.add(record);
    await this.#writer.write(async (signal) => {
      const written = [...this.unsynced];
      await this.#disk.write(NAME, Buffer.from(JSON.stringify([...this.#records.values()])), signal);
      for (const one of written) this.unsynced.delete(one);
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writer.flush();
  }
}
