import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { restrictionOf } from '../../../../../src/features/jobs/signing/allowed-signers.ts';
import { readSignersFile } from '../../../../../src/features/jobs/signing/signers-file.ts';
import { folderOfFile } from '../../../../support/folder.ts';
import { needs } from '../../../../support/machine.ts';
import { createSshKey, SSH_ENV } from '../../../../support/ssh.ts';

const NOW = new Date('2030-01-15T12:00:00.500Z');

describe('the signers file, compared with ssh-keygen -Y verify', needs({ program: 'ssh-keygen' }), () => {
  const folder = folderOfFile();
  const [path, signature] = [join(folder, 'signers'), join(folder, 'signature')];
  let key: string;

  beforeAll(() => {
    const alice = createSshKey(folder, 'alice');
    key = alice.publicKey;
    const args = ['-q', '-Y', 'sign', '-n', 'reeve-job', '-f', alice.path];
    writeFileSync(signature, execFileSync('ssh-keygen', args, { input: 'message', env: SSH_ENV }));
  });
  afterEach(() => void vi.unstubAllEnvs());

  /** Asserts that reeve and ssh-keygen agree, and returns their verdict. Each character of `template` is one byte of the file. */
  function compare(template: string, identities = ['alice'], zone = 'UTC', now = NOW): boolean {
    const text = template.replaceAll('KEY', key).replaceAll('BLOB', key.split(' ')[1] ?? '');
    writeFileSync(path, text, { encoding: 'latin1', mode: 0o644 });
    vi.stubEnv('TZ', zone);
    const time = `-Overify-time=${now.toISOString().replace(/\D/g, '').slice(0, 14)}Z`;
    const args = ['-Y', 'verify', '-n', 'reeve-job', '-f', path, '-s', signature, time];
    const options = { input: 'message', env: { ...SSH_ENV, TZ: zone } };
    const theirs = identities.some(
      (name) => spawnSync('ssh-keygen', [...args, '-I', name], options).status === 0,
    );
    expect(readSignersFile(path).signers.some((each) => restrictionOf(each, now) === undefined)).toBe(theirs);
    return theirs;
  }

  it.each([
    ['*,!alice', 'bob'],
    ['!bob,alice', 'alice'],
    ['a*,!a,!a?,!a???*', 'abc'],
    ['*a*,!?*a*,!*a', 'ab'],
    ['Alice,!alice', 'Alice'],
    ['"alice smith,bob"', 'alice smith'],
    ['bob,"alice smith"', 'alice smith'],
    ['"#alice"', '#alice'],
    ['\xc3\xa9,!?', 'é'],
    [',', ''],
    [`${'user,'.repeat(4_000)}alice`, 'alice'],
    [`${'x'.repeat(1_022)},alice`, 'alice'],
  ])('accepts the principals in row %#', (principals, identity) => {
    expect(compare(`${principals} KEY\n`, [identity])).toBe(true);
  });

  it.each([
    '!alice',
    '"!alice"',
    '!alice,!bob,',
    '!',
    '""',
    'alice,!alice',
    'alice,bob,!*',
    'a*,!a*',
    'al?ce,!a*e',
    'a*,!a,!a?*',
    '*,!,!?*',
    '"alice","bob"',
    '"alice",bob',
    '"alice',
    'al"i"ce',
    'alice, bob',
    `${'x'.repeat(1_023)},alice`,
  ])('refuses the principals in row %#', (principals) => {
    expect(compare(`${principals} KEY\n`, ['alice', 'bob', 'a', ''])).toBe(false);
  });

  it.each([
    'alice KEY',
    'alice KEY\r\n',
    ' \talice\t \tssh-ed25519\t BLOB\tcomment "\n',
    '"alice"KEY',
    'alice\rKEY',
    'alice\vKEY',
    'alice\xc2\xa0KEY',
    'alice KEY\xc2\xa0comment',
    'alice KEY\f',
    'alice KEY#comment',
    'alice KEY=',
    'alice KEY Zo\xeb',
    '# Zo\xeb\nalice KEY',
    'alice KEY\0junk',
    'alice \0 KEY',
    '# comment\ralice KEY',
    '  #alice KEY',
    'alice SSH-ED25519 BLOB',
    'alice ssh-rsa BLOB',
    'alice ssh-ed25519\nBLOB',
    'alice "KEY"',
    'alice ssh-ed25519 KEY',
    'alice\n"alice\nalice bad="x" KEY\nalice ssh-ed25519 AAAA\nalice KEY',
    '!alice KEY\nalice KEY',
    'alice KEY\n!alice KEY',
    'alice cert-authority KEY\nalice KEY',
  ])('agrees about the file %j', (text) => void compare(text));

  it.each([
    'CERT-AUTHORITY',
    'no-cert-authority',
    'no-touch-required',
    ',',
    ',namespaces="reeve-job"',
    'namespaces="reeve-job",,VALID-AFTER="20200101"',
    'namespaces="reeve-job",',
    'namespaces="reeve-job" valid-after="20200101"',
    'namespaces="reeve-job"valid-after="20200101"',
    'namespaces="a b,reeve-job"',
    'namespaces="git, reeve-job"',
    'namespaces="a\\"b,reeve-job"',
    'namespaces="reeve-job,\\"',
    'namespaces="REEVE-JOB"',
    'namespaces="!git"',
    'namespaces="**e*-???,!git"',
    'namespaces="reeve-job,!r*"',
    'namespaces="[r]eeve-job"',
    "namespaces='reeve-job'",
    'valid-after="20200101",valid-after="20200101"',
    'valid-after="20300115120000Z",valid-before="20300115120000Z"',
    ...[
      '20300115120000Z',
      '20300115115959z',
      '203001151200utc',
      '2030011512',
      '20310230',
      '20310132',
      '20311301',
      '20310100',
      '2031 1 1',
      '203101012400',
      '20310101235961',
      '20310101235962',
      '20310101+0100',
      '99991231',
      '',
    ].map((time) => `valid-before="${time}"`),
    ...['19700101Z', '19700101000001Z', '19691231', '00500101', '20300115120001Z'].map(
      (time) => `valid-after="${time}"`,
    ),
  ])('agrees about the options %s', (options) => void compare(`alice ${options} KEY\n`));

  it.each([
    ['Asia/Tokyo', '01', '2100'],
    ['America/New_York', '01', '0700'],
    ['America/New_York', '07', '0700'],
    ['Australia/Sydney', '01', '2200'],
  ])('agrees about local time in %s in month %s', (zone, month, noon) => {
    const now = new Date(`2030-${month}-15T12:00:00Z`);
    const accepts = (second: string) =>
      compare(`alice valid-after="2030${month}15${noon}${second}" KEY`, ['alice'], zone, now);
    expect([accepts('00'), accepts('01')]).toEqual([true, false]);
  });
});
