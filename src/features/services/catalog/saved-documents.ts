import * as s from '../../../api/schema.ts';
import { bytesOfText, textOfBytes } from '../../../base/bytes.ts';
import type { Millis } from '../../../base/machine.ts';
import { decodeDocument, type ServiceDocument } from '../../../runtime/catalog/document.ts';
import type { ServiceReplica } from '../../../runtime/catalog/replica.ts';
import type { Cancel, Clock } from '../../../system/platform/clock.ts';
import type { Store, Stores } from '../../../system/platform/stores.ts';

const FILE = s.object({ documents: s.texts });

/** Keeps a save and the handover of a restart short. The next process fetches the documents that do not fit. */
const MAX_SAVED_BYTES = 4 * 1024 * 1024;

/** A save writes every document, so a larger catalog collects changes for longer. */
const MIN_SAVE_DELAY_MS: Millis = 1_000;
const SAVE_DELAY_MS_PER_BYTE = 0.05;

/**
 * Keeps the members' service documents across a stop or a restart of the agent. The catalog then knows the services of a
 * member that has failed in the meantime, even if no other member is reachable.
 */
export class SavedDocuments {
  readonly #store: Store<readonly string[]>;
  readonly #unsubscribe: () => void;
  #cancelSave: Cancel | undefined;

  constructor(clock: Pick<Clock, 'after'>, stores: Pick<Stores, 'open'>, replica: ServiceReplica) {
    const { statements, catalog } = replica;
    this.#store = stores.open({
      file: 'service-documents.json',
      restartKey: 'service-documents',
      what: 'state',
      subject: "the other members' services",
      consequence: 'the services of a failed member might be unknown after a crash',
      ifUnreadable: 'The agent fetches them again.',
      parse: (json, isRestart) => (isRestart ? s.parse(s.texts, json) : s.parse(FILE, json)?.documents),
      current(isRestart) {
        const documents = textsOf(statements.documents());
        if (documents.length === 0) return undefined;
        return isRestart ? documents : { documents };
      },
    });
    replica.restore((this.#store.initial ?? []).map((text) => decodeDocument(bytesOfText(text))));
    // A document that is no longer needed is ignored at the next start, so only a new document causes a save.
    let savedAdditions = statements.additions;
    this.#unsubscribe = catalog.onChange(() => {
      if (statements.additions === savedAdditions) return;
      savedAdditions = statements.additions;
      const delayMs =
        MIN_SAVE_DELAY_MS + Math.min(statements.stored.bytes, MAX_SAVED_BYTES) * SAVE_DELAY_MS_PER_BYTE;
      this.#cancelSave ??= clock.after(delayMs, () => this.#save());
    });
  }

  stop(): void {
    this.#unsubscribe();
    if (this.#cancelSave !== undefined) this.#save();
  }

  #save(): void {
    this.#cancelSave?.();
    this.#cancelSave = undefined;
    void this.#store.save();
  }
}

function textsOf(documents: readonly ServiceDocument[]): string[] {
  const texts: string[] = [];
  let size = 0;
  for (const { bytes, problem } of documents) {
    size += bytes.length;
    if (problem === undefined && size <= MAX_SAVED_BYTES) texts.push(textOfBytes(bytes));
  }
  return texts;
}
