import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readKeyringFile } from '../../../../src/agent/config/files/keyring-file.ts';
import { readTagsFile } from '../../../../src/agent/config/files/tags-file.ts';
import { KEYRING_FILE, savedFile, TAGS_FILE } from '../../../../src/agent/state/tags-and-keyring.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { realStores } from '../../../support/real-stores.ts';
import { stallSync } from '../../../support/stalled-sync.ts';
import { until } from '../../../support/until.ts';

const LONG_MS = 15_000;
const tagsOf = (role: string) => new Map([['role', role]]);
const KEYS = [new Uint8Array(16).fill(2), new Uint8Array(16).fill(1)];

describe('the tags file', () => {
  it('is reported while it cannot be written, and gets the latest tags when it can', async () => {
    const [stores, path] = [realStores(), join(folderOfTest(), 'missing/tags')];
    const file = savedFile(stores, path, TAGS_FILE)!;
    await file.save(tagsOf('a'), LONG_MS);
    expect(await file.save(tagsOf('b'), LONG_MS)).toBe(
      `Failed to write tags file: open ${path}: no such file or directory`,
    );
    expect(stores.problems()).toMatchObject([{ what: 'tags' }]);
    mkdirSync(dirname(path));
    await until(() => stores.problems().length === 0);
    expect(readTagsFile(path)).toEqual(tagsOf('b'));
  });

  it('is written by the next process after a restart, unless its path has changed', async () => {
    const [old, path] = [realStores(), join(folderOfTest(), 'missing/tags')];
    await savedFile(old, path, TAGS_FILE)!.save(tagsOf('a'), LONG_MS);
    old.close();
    const state = JSON.parse(JSON.stringify(old.restartState()));
    expect(savedFile(realStores(undefined, state), `${path}2`, TAGS_FILE)!.inherited).toBeUndefined();
    mkdirSync(dirname(path));
    const next = realStores(undefined, state);
    expect(savedFile(next, path, TAGS_FILE)!.inherited).toEqual(tagsOf('a'));
    await next.flush(LONG_MS);
    expect(readTagsFile(path)).toEqual(tagsOf('a'));
  });
});

describe('the keyring file', () => {
  it('is not confirmed while the disk is stalled, and a repeated command then needs no second write', async () => {
    const path = join(folderOfTest(), 'keyring');
    const file = savedFile(realStores(), path, KEYRING_FILE)!;
    const stall = await stallSync((name) => name.startsWith(`${dirname(path)}/`));
    expect(await file.save(KEYS, 0)).toMatch(/^Failed to write keyring file: .* the disk is slow/);
    expect(existsSync(path)).toBe(false);
    stall.resume();
    expect([await file.save(KEYS, LONG_MS), await file.save(KEYS, LONG_MS)]).toEqual([undefined, undefined]);
    expect([stall.count, readKeyringFile(path).map((key) => key[0])]).toEqual([1, [2, 1]]);
  });

  it('is written again by a repeated command if it has been removed', async () => {
    const path = join(folderOfTest(), 'keyring');
    const file = savedFile(realStores(), path, KEYRING_FILE)!;
    await file.save(KEYS, LONG_MS);
    rmSync(path);
    await file.save(KEYS, LONG_MS);
    expect(readKeyringFile(path)).toHaveLength(2);
  });
});
