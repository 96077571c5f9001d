import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, chownSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import type { JobRequest } from '../../../../../src/api/jobs.ts';
import { signedMessage } from '../../../../../src/features/jobs/signing/message.ts';
import { signRequest } from '../../../../../src/features/jobs/signing/sign.ts';
import { verifyRequest } from '../../../../../src/features/jobs/signing/verify.ts';
import { folderOfFile, folderOfTest } from '../../../../support/folder.ts';
import { has, needs } from '../../../../support/machine.ts';
import { createSshKey, SSH_ENV, type SshKey, startSshAgent } from '../../../../support/ssh.ts';

const NOW = new Date('2030-06-15T12:00:00Z');
const REQUEST: JobRequest = {
  id: '20300615-120000-k3x9qa',
  job: 'deploy',
  args: ['v42', 'a b'],
  inputDigest: '0'.repeat(64),
  targets: ['web1', 'web2'],
  round: 1,
  expires: '2030-06-15T13:00:00.000Z',
};
const ALICE = { signer: 'alice' };
const refusal = (text: string) => ({ refusal: expect.stringContaining(text) });

describe('signed requests', needs({ program: 'ssh-keygen' }), () => {
  const folder = folderOfFile();
  const signers = join(folder, 'allowed_signers');
  let alice: SshKey;
  let bob: SshKey;
  let rsa: SshKey;
  let signature: string;

  beforeAll(async () => {
    alice = createSshKey(folder, 'alice');
    bob = createSshKey(folder, 'bob');
    rsa = createSshKey(folder, 'rsa', '-t', 'rsa', '-b', '1024');
    signature = await signRequest(REQUEST, { key: alice.path, env: SSH_ENV });
  });

  function verify(text = signature, request = REQUEST, file: string | Buffer = `alice ${alice.publicKey}\n`) {
    writeFileSync(signers, file, { mode: 0o644 });
    return verifyRequest(request, text, signers, NOW);
  }

  function signedByOpenSsh(key: SshKey, ...options: readonly string[]): string {
    const args = ['-q', '-Y', 'sign', '-n', 'reeve-job', '-f', key.path, ...options];
    return execFileSync('ssh-keygen', args, { input: signedMessage(REQUEST), env: SSH_ENV }).toString();
  }

  function isAcceptedByOpenSsh(text: string): boolean {
    const file = join(folder, 'signature');
    writeFileSync(file, text);
    const args = ['-Y', 'verify', '-n', 'reeve-job', '-I', 'alice', '-f', signers, '-s', file];
    const options = { input: signedMessage(REQUEST), env: SSH_ENV };
    return spawnSync('ssh-keygen', [...args, '-Overify-time=20300615120000Z'], options).status === 0;
  }

  describe('verification', () => {
    it('keeps the encoding that agents of other releases expect', () => {
      const { id, ...rest } = { ...REQUEST, args: ['"\n', 'é'], inputDigest: 'ab' };
      expect(signedMessage({ ...rest, id }).toString()).toBe(
        '{"id":"20300615-120000-k3x9qa","job":"deploy","args":["\\"\\n","é"],"inputDigest":"ab","targets":["web1","web2"],"round":1,"expires":"2030-06-15T13:00:00.000Z"}\n',
      );
    });

    it.each(['sha256', 'sha512'])('accepts a signature that ssh-keygen made with %s', async (hash) => {
      expect(await verify(signedByOpenSsh(alice, `-Ohashalg=${hash}`))).toEqual(ALICE);
    });

    it.each<Partial<JobRequest>>([
      { id: '20300615-120000-k3x9qb' },
      { job: 'reboot' },
      { args: ['v42 a', 'b'] },
      { args: ['v42', 'a b', ''] },
      { args: ['v42', 'a b', 'web1'], targets: ['web2'] },
      { inputDigest: '1'.repeat(64) },
      { targets: ['web1', 'web2', 'db1'] },
      { targets: ['web1,web2'] },
      { round: 2 },
      { expires: '2030-06-15T14:00:00.000Z' },
    ])('refuses a request that was altered to %j', async (change) => {
      expect(await verify(signature, { ...REQUEST, ...change })).toEqual(refusal('altered after signing'));
    });

    it('refuses an unlisted key, and prints the fingerprint that ssh-keygen prints', async () => {
      const [, print] = execFileSync('ssh-keygen', ['-lf', bob.path]).toString().split(' ');
      expect(await verify(signedByOpenSsh(bob))).toEqual(refusal(`${print} is not listed in ${signers}`));
    });

    it("refuses a signature in which the signer's key was replaced with an allowed key", async () => {
      const [head, ...lines] = signedByOpenSsh(bob).trim().split('\n');
      const foot = lines.pop();
      const bytes = Buffer.from(lines.join(''), 'base64');
      const blobOf = (key: SshKey): Buffer => Buffer.from(key.publicKey.split(' ')[1] ?? '', 'base64');
      blobOf(alice).copy(bytes, bytes.indexOf(blobOf(bob)));
      expect(await verify(`${head}\n${bytes.toString('base64')}\n${foot}\n`)).toEqual(refusal('altered'));
    });

    it('refuses signatures that are missing, malformed, too many, for Git, or made with RSA', async () => {
      expect(await verifyRequest(REQUEST, undefined, signers, NOW)).toEqual(refusal('requires a signature'));
      expect(await verify(signature.slice(0, 100))).toEqual(refusal('malformed'));
      expect(await verify(signature.repeat(17))).toEqual(refusal('more than 16 signatures'));
      expect(await verify(signature.repeat(100))).toEqual(refusal('longer than 8192'));
      expect(await verify(signedByOpenSsh(alice, '-n', 'git'))).toEqual(refusal('not for a job'));
      expect(await verify(signedByOpenSsh(rsa), REQUEST, `alice ${rsa.publicKey}`)).toEqual(
        refusal('ssh-rsa'),
      );
    });

    it.each([
      ['2030-06-15T12:00:00.000Z', ALICE],
      ['2030-06-15T11:59:59.999Z', refusal('expired at')],
      ['2030-06-16T12:04:00.000Z', ALICE],
      ['2030-06-16T12:06:00.000Z', refusal('more than 24h')],
      ['never', refusal('invalid expiry')],
    ])('checks the expiry %s against the clock and the maximum lifetime', async (expires, verdict) => {
      const request = { ...REQUEST, expires };
      const text = await signRequest(request, { key: alice.path, env: SSH_ENV });
      expect(await verify(text, request)).toEqual(verdict);
    });
  });

  describe('the signers file', () => {
    it.each([
      ['# operators\n\n  alice\tKEY Alice\'s "laptop'],
      ['"alice" KEY'],
      ['garbage\nalice KEY'],
      ['alice NameSpaces="git,reeve-*" KEY'],
      ['alice namespaces="reeve-jo?",valid-after="20300615120000Z",valid-before="20300615120001Z" KEY'],
      ['alice valid-after="20300101",valid-before="203012312359" KEY'],
      ['alice valid-before="20200101" KEY\nalice KEY'],
      ['# alice KEY', 'is not listed'],
      ['KEY alice@laptop', ':1: the line has no principal'],
      ['alice smith KEY', 'too many fields'],
      ['alice cert-authority KEY', 'certificate authority'],
      ['alice Cert-Authority,namespaces="reeve-job" KEY', 'certificate authority'],
      ['alice namespaces="git" KEY', 'does not include "reeve-job"'],
      ['alice namespaces="" KEY', 'does not include'],
      ['alice namespaces="reeve.job" KEY', 'does not include'],
      ['alice namespaces="*,!reeve-job" KEY', 'does not include'],
      ['alice namespaces=reeve-job KEY', 'double quotes'],
      ['alice namespaces="git",namespaces="reeve-job" KEY', 'appears twice'],
      ['alice namespaces="reeve-job", KEY', 'an option is unknown'],
      ['alice from="10.0.0.1" KEY', 'an option is unknown'],
      ['alice valid-after="20300615120001Z" KEY', 'not valid until'],
      ['alice valid-before="20300615115959Z" KEY', 'expired at'],
      ['alice valid-before="2031-01-01" KEY', 'not a valid time'],
      ['alice ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAA\nIHk', 'line 1 is ignored: the key is damaged'],
    ])('agrees with ssh-keygen about %j', async (template, problem?: string) => {
      const verdict = await verify(signature, REQUEST, `${template.replaceAll('KEY', alice.publicKey)}\n`);
      expect(verdict).toEqual(problem === undefined ? ALICE : refusal(problem));
      expect(isAcceptedByOpenSsh(signature)).toBe(problem === undefined);
    });

    it('accepts a file from Windows, and names a space that was pasted from a web page', async () => {
      expect(await verify(signature, REQUEST, `alice\u00a0${alice.publicKey}`)).toEqual(
        refusal('no-break space'),
      );
      const text = `\ufeffalice ${alice.publicKey}\r\n# Zoë\r\n`;
      expect(await verify(signature, REQUEST, text)).toEqual(ALICE);
      expect(await verify(signature, REQUEST, Buffer.from(text.slice(1), 'latin1'))).toEqual(ALICE);
    });

    it('refuses a key as soon as the key has been removed', async () => {
      expect(await verify()).toEqual(ALICE);
      expect(await verify(signature, REQUEST, '')).toEqual(refusal('is not listed'));
    });

    it('refuses a file that is missing, too large, or writable by other users', async () => {
      const directory = join(folderOfTest(), 'etc');
      const path = join(directory, 'signers');
      const verdict = () => verifyRequest(REQUEST, signature, path, NOW);
      expect(await verdict()).toEqual(refusal('does not exist'));
      mkdirSync(directory, 0o755);
      writeFileSync(path, Buffer.alloc(2 << 20, '#'), { mode: 0o644 });
      expect(await verdict()).toEqual(refusal('larger than'));
      writeFileSync(path, `alice ${alice.publicKey}`);
      chmodSync(path, 0o666);
      expect(await verdict()).toEqual(refusal(`chmod go-w ${path}`));
      chmodSync(path, 0o644);
      chmodSync(directory, 0o777);
      expect(await verdict()).toEqual(refusal(`chmod go-w ${directory}`));
      chmodSync(directory, 0o755);
      expect(await verdict()).toEqual(ALICE);
      if (!has('root')) return;
      chownSync(path, 65_534, 0);
      expect(await verdict()).toEqual(refusal(`chown root ${path}`));
    });
  });

  describe('signing', () => {
    it('expands a tilde in the path of the key', async () => {
      const env = { ...SSH_ENV, HOME: folder };
      expect(await verify(await signRequest(REQUEST, { key: '~/alice', env }))).toEqual(ALICE);
    });

    it.each<[string, (text: string) => string | Buffer]>([
      ['no final newline', (text) => text.trimEnd()],
      ['CR LF', (text) => text.replaceAll('\n', '\r\n')],
      ['CR', (text) => text.replaceAll('\n', '\r')],
      ['a byte order mark', (text) => `\ufeff${text}`],
      ['a Latin-1 comment', (text) => Buffer.from(`# Zoë\n${text}`, 'latin1')],
      ['indentation', (text) => `\n${text.replace(/^/gm, '  ')}`],
      ['spaces for line breaks', (text) => text.replaceAll('\n', ' ')],
      ['escaped line breaks', (text) => JSON.stringify(text)],
    ])('signs with a private key that was saved with %s', needs('/dev/fd'), async (_form, saved) => {
      const key = join(folderOfTest(), 'key');
      writeFileSync(key, saved(readFileSync(alice.path, 'utf8')), { mode: 0o600 });
      expect(await verify(await signRequest(REQUEST, { key, env: SSH_ENV }))).toEqual(ALICE);
      chmodSync(key, 0o644);
      await expect(signRequest(REQUEST, { key, env: SSH_ENV })).rejects.toThrow(`'${key}' are too open`);
    });

    it('says how to save a key that is UTF-16', async () => {
      const key = join(folderOfTest(), 'key');
      writeFileSync(key, readFileSync(alice.path, 'utf8'), { encoding: 'utf16le', mode: 0o600 });
      await expect(signRequest(REQUEST, { key, env: SSH_ENV })).rejects.toThrow('save the file as UTF-8');
    });

    it('reports that a truncated key is damaged', async () => {
      const key = join(folderOfTest(), 'key');
      writeFileSync(key, readFileSync(alice.path).subarray(0, 99), { mode: 0o600 });
      await expect(signRequest(REQUEST, { key, env: SSH_ENV })).rejects.toThrow('the file is damaged');
    });

    it('asks for the passphrase of an encrypted key', needs('/dev/fd'), async () => {
      const key = createSshKey(folder, 'encrypted', '-N', 'open sesame', '-a', '1');
      await expect(signRequest(REQUEST, { key: key.path, env: SSH_ENV })).rejects.toThrow('ssh-add');
      const askpass = join(folder, 'askpass');
      writeFileSync(askpass, '#!/bin/sh\necho open sesame\n', { mode: 0o755 });
      writeFileSync(key.path, readFileSync(key.path, 'utf8').replaceAll('\n', '\r\n'));
      const text = await signRequest(REQUEST, { key: key.path, env: { ...SSH_ENV, SSH_ASKPASS: askpass } });
      expect(await verify(text, REQUEST, `alice ${key.publicKey}`)).toEqual(ALICE);
    });

    it('signs with ssh-agent if the key is a public key', async () => {
      const directory = folderOfTest();
      const key = join(directory, 'alice.pub');
      copyFileSync(`${alice.path}.pub`, key);
      await expect(signRequest(REQUEST, { key, env: SSH_ENV })).rejects.toThrow('is in ssh-agent');
      const text = await signRequest(REQUEST, { key, env: await startSshAgent(directory, [bob, alice]) });
      expect(await verify(text)).toEqual(ALICE);
      expect(isAcceptedByOpenSsh(text)).toBe(true);
    });

    it('finds the allowed key in an ssh-agent that lists an RSA key and another key first', async () => {
      const env = await startSshAgent(folderOfTest(), [rsa, bob, alice]);
      const text = await signRequest(REQUEST, { env });
      expect(await verify(text)).toEqual(ALICE);
      expect(await verify(text, REQUEST, '')).toEqual(refusal('none of the 2 signing keys'));
    });

    it('skips a key in ssh-agent whose use the operator declines', async () => {
      const env = await startSshAgent(folderOfTest(), []);
      await expect(signRequest(REQUEST, { env })).rejects.toThrow('no identities');
      execFileSync('ssh-add', ['-q', '-c', bob.path], { env });
      await expect(signRequest(REQUEST, { env })).rejects.toThrow('ssh-agent did not sign');
      execFileSync('ssh-add', ['-q', alice.path], { env });
      expect(await verify(await signRequest(REQUEST, { env }))).toEqual(ALICE);
    });

    it('explains why there is no usable key', async () => {
      const env = await startSshAgent(folderOfTest(), [rsa]);
      const failure = (key: string | undefined, changes = {}) =>
        expect(signRequest(REQUEST, { key, env: { ...env, ...changes } })).rejects;
      await failure(undefined).toThrow('ssh-agent has no key of type ssh-ed25519');
      await failure(undefined, { SSH_AUTH_SOCK: undefined }).toThrow('SSH_AUTH_SOCK is not set');
      await failure(undefined, { SSH_AUTH_SOCK: join(folder, 'gone') }).toThrow('cannot list the keys');
      await failure(rsa.path).toThrow('has the key type ssh-rsa');
      await failure(join(folder, 'gone')).toThrow('does not exist');
      await failure(alice.path, { PATH: folder }).toThrow('Install the OpenSSH client');
    });
  });
});
