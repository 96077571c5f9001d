import { bytesOfText, textOfBytes } from '../../../src/base/bytes.ts';
import { parseAllowedSigners, restrictionOf } from '../../../src/features/jobs/signing/allowed-signers.ts';
import { NAMESPACE } from '../../../src/features/jobs/signing/message.ts';
import { isValidSignature, parseSignatures } from '../../../src/features/jobs/signing/sshsig.ts';
import { hold, refusable, type Target } from '../target.ts';

/** A key, and the signature of `MESSAGE` that `ssh-keygen -Y sign` made with that key. */
const KEY = 'AAAAC3NzaC1lZDI1NTE5AAAAIKcfzkoxfpyIL6LtzbLBIW7oMl7sSBolG011CwJ3OxvS';
const MESSAGE = Buffer.from('message');
const SIGNATURE = Buffer.from(
  'U1NIU0lHAAAAAQAAADMAAAALc3NoLWVkMjU1MTkAAAAgpx/OSjF+nIgvou3NssEhbugyXuxIGiUbTXULAnc7G9IAAAAJcmVldmUtam9iAAAAAAAAAAZzaGE1MTIAAABTAAAAC3NzaC1lZDI1NTE5AAAAQNObrlXH8V7boGaqqmUwbRjEzPQk5/+H1ng1eGEU5CO3DuEiY6PghjGQJO1JUGbZLC8na01y+WbK+NoNg9Uktwc=',
  'base64',
);

function armored(bytes: Uint8Array): string {
  return `-----BEGIN SSH SIGNATURE-----\n${Buffer.from(bytes).toString('base64')}\n-----END SSH SIGNATURE-----\n`;
}

function checkSignatures(text: string): void {
  for (const signature of refusable(() => parseSignatures(text)) ?? []) {
    const isOriginal =
      signature.key.blob.toString('base64') === KEY && signature.blob.equals(SIGNATURE.subarray(-83));
    hold(isOriginal || !isValidSignature(signature, NAMESPACE, MESSAGE), 'a changed signature is invalid');
  }
}

export const SIGNING_TARGETS: readonly Target[] = [
  {
    name: 'job-signature',
    seeds: () => [SIGNATURE, bytesOfText(armored(SIGNATURE).repeat(2))],
    run: (input) => {
      checkSignatures(armored(input));
      checkSignatures(textOfBytes(input));
    },
  },
  {
    name: 'job-signers',
    seeds: () =>
      [
        `# operators\nalice,bob ssh-ed25519 ${KEY} comment\n*@example.com cert-authority ssh-ed25519 ${KEY}`,
        `"a b" namespaces="!git,r*-jo?",valid-after="20200101",valid-before="204001011200Z" ssh-ed25519 ${KEY}`,
      ].map(bytesOfText),
    run: (input) => {
      const text = textOfBytes(input);
      for (const signer of parseAllowedSigners(text).signers) {
        if (restrictionOf(signer, new Date('2030-01-01')) !== undefined) continue;
        const line = text.split('\n')[signer.line - 1] ?? '';
        hold(
          !/^[ \t\r]*(?:#|[^\s"]+[ \t]+cert-authority)/i.test(line),
          'comments and authorities allow no key',
        );
        hold(signer.principals !== '', 'every signer has a name');
      }
    },
  },
];
