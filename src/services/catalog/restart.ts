import * as s from '../../api/schema.ts';
import { bytesOfText, textOfBytes } from '../../base/bytes.ts';
import { decodeDocument } from '../../catalog/document.ts';
import type { ServiceReplica } from '../../catalog/replica.ts';
import type { Stores } from '../../platform/stores.ts';

/** Keeps the handover short. The next process fetches the documents that do not fit. */
const MAX_CARRIED_BYTES = 4 * 1024 * 1024;

/**
 * Passes the members' service documents to the next process in `reeve restart`. Its catalog is then complete from the
 * start, even if no member is reachable.
 */
export function carryDocuments(stores: Pick<Stores, 'carry'>, replica: ServiceReplica): void {
  const carried = stores.carry('service-documents', () => {
    const texts: string[] = [];
    let size = 0;
    for (const { bytes, problem } of replica.statements.documents()) {
      size += bytes.length;
      if (problem === undefined && size <= MAX_CARRIED_BYTES) texts.push(textOfBytes(bytes));
    }
    return texts.length > 0 ? texts : undefined;
  });
  replica.restore((s.parse(s.texts, carried) ?? []).map((text) => decodeDocument(bytesOfText(text))));
}
