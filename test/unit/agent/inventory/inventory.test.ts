import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { CONFIG_TABLE } from '../../../../src/agent/config/table/table.ts';
import { fieldSums } from '../../../../src/agent/inventory/fields.ts';
import { fileRecord } from '../../../../src/agent/inventory/files.ts';
import type { Block } from '../../../../src/base/config-spec.ts';
import { scriptsOf } from '../../../../src/system/programs/script-names.ts';
import { folderOfTest } from '../../../support/folder.ts';

const CHECKSUM = /^[\da-f]{4}$/;

describe('the fields of an entry', () => {
  const sums = (key: 'handlers' | 'duties', fields: object, showsText = false) =>
    fieldSums(CONFIG_TABLE[key].blocks.fields, new Map(Object.entries(fields)) as Block, {
      showsText,
      timeoutMs: 0,
    });

  it('have a checksum only if they are plain, or with remote_admin', () => {
    const fields = {
      run: 'x s3cret',
      environment: new Map([['set', new Map([['A', 'b']])]]),
      concurrency: 2,
      kind: 'state',
    };
    const sum = expect.stringMatching(CHECKSUM);
    expect(sums('handlers', fields)).toEqual({
      run: 'hidden',
      'environment.set': 'hidden',
      concurrency: sum,
      kind: sum,
      timeout: sum,
    });
    expect(sums('handlers', fields, true)).toMatchObject({ run: sum, 'environment.set': sum });
  });

  it("do not depend on written defaults, the order of events, or a duty's weight", () => {
    expect(sums('handlers', { events: ['user:a', 'user:b'], concurrency: 1, timeout: 0 })).toEqual(
      sums('handlers', { events: ['user:b', 'user:a'] }),
    );
    expect(sums('duties', { weight: 5 }, true)).toEqual(sums('duties', {}, true));
  });
});

describe('the files of an entry', () => {
  function file(content: string | Buffer, mode = 0o644): string {
    const path = join(folderOfTest(), 'x.sh');
    writeFileSync(path, content, { mode });
    return path;
  }
  const sum = async (path: string, isAdmin = true) => (await fileRecord({ path }, isAdmin)).sum;

  it('have a checksum by default only if every user can read them', async () => {
    expect(await sum('/etc/passwd', false)).toMatch(CHECKSUM);
    expect(await fileRecord({ path: file('a', 0o600) }, false)).toEqual({ sum: 'hidden' });
    expect((await fileRecord({ path: file('a', 0o600), isPublic: true }, false)).sum).toMatch(CHECKSUM);
  });

  it('are private in a closed directory, also behind a symlink', async () => {
    const folder = folderOfTest();
    chmodSync(folder, 0o755);
    mkdirSync(join(folder, 'closed'), { mode: 0o750 });
    writeFileSync(join(folder, 'closed/x.sh'), 'a');
    symlinkSync('closed/x.sh', join(folder, 'link'));
    expect(await sum(join(folder, 'link'), false)).toBe('hidden');
  });

  it('are skipped if they are binary, large or special', async () => {
    const pipe = join(folderOfTest(), 'pipe');
    execFileSync('mkfifo', [pipe]);
    for (const path of [file('a\0'), file(Buffer.alloc(2 ** 20 + 1, 'a')), pipe])
      expect(await sum(path)).toBe('skipped');
    expect(await sum(`${pipe}.gone`)).toBe('missing');
  });

  it('start with the script, however its interpreter is named', () => {
    expect(scriptsOf(['/usr/bin/python3', '/opt/run'])[0]).toBe('/opt/run');
    expect(scriptsOf(['/bin/sh', '-c', 'sh -e /opt/x.sh'])).toEqual(['/opt/x.sh']);
  });
});
