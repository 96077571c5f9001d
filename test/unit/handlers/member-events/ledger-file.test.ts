import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { memberJson } from '../../../../src/events/json.ts';
import { memberFile, type SavedMember } from '../../../../src/handlers/member-events/ledger-file.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { realStores } from '../../../support/real-stores.ts';
import { member } from '../../events/samples.ts';

/** Returns a function that reports what a power failure would leave of a file: its content at its last completed sync. */
async function watchSyncs(): Promise<(path: string) => string | undefined> {
  const sample = await open(import.meta.filename);
  await sample.close();
  const prototype = Object.getPrototypeOf(sample) as FileHandle;
  const syncedBytes = new Map<number, number>();
  for (const method of ['sync', 'datasync'] as const) {
    const original = prototype[method];
    const spy = vi.spyOn(prototype, method).mockImplementation(async function (this: FileHandle) {
      const { ino, size } = await this.stat();
      await original.call(this);
      syncedBytes.set(ino, size);
    });
    onTestFinished(() => spy.mockRestore());
  }
  return (path) => readFileSync(path, 'latin1').slice(0, syncedBytes.get(statSync(path).ino) ?? 0);
}

describe("the handlers' record of members", () => {
  it.each([
    ['appended', ''],
    ['rewritten after a torn line', '{"id":'],
  ])('is on disk when saving resolves, if the file is %s', async (_how, content) => {
    const path = join(folderOfTest(), 'members.jsonl');
    writeFileSync(path, content);
    const afterPowerFailure = await watchSyncs();
    const records: SavedMember[] = [];
    const file = memberFile(path, realStores(), () => undefined);
    onTestFinished(() => file.close());
    file.load(() => records);
    for (const [id, name] of ['web1', 'web2'].entries()) {
      const record = { id, member: memberJson(member(name)), handlers: ['hosts'] };
      records.push(record);
      await file.save(record);
      expect(afterPowerFailure(path)).toContain(`"${name}"`);
    }
  });
});
