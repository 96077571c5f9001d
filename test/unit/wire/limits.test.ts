import { createCipheriv } from 'node:crypto';
import { expect, it } from 'vitest';
import { decryptBlock } from '../../../src/wire/cipher.ts';
import { encodeCompound } from '../../../src/wire/compound.ts';
import { compressMessage } from '../../../src/wire/compress.ts';
import { MessageType } from '../../../src/wire/message-type.ts';
import { unpackMessage } from '../../../src/wire/unpack.ts';

it.each([
  [16, 16],
  [17, 'cipher-padding'],
])('a decrypted block with a padding of %i bytes yields %s', (pad, expected) => {
  const [key, nonce] = [Buffer.alloc(16), Buffer.alloc(12)];
  const cipher = createCipheriv('aes-128-gcm', key, nonce);
  const text = [cipher.update(Buffer.alloc(32, pad)), cipher.final(), cipher.getAuthTag()];
  const decrypt = () => decryptBlock(Buffer.concat([Buffer.of(0), nonce, ...text]), [key], []);
  if (typeof expected === 'number') expect(decrypt()).toHaveLength(expected);
  else expect(decrypt).toThrow(expect.objectContaining({ code: expected }));
});

it.each([
  [0, 'delivered'],
  [1, 'compress-too-large'],
])('the parts of a datagram may expand to 1 MiB in all (%i more: %s)', (more, last) => {
  const part = (length: number) => compressMessage(Buffer.alloc(length, MessageType.user))!;
  const results: string[] = [];
  unpackMessage(encodeCompound([part(512 * 1_024), part(512 * 1_024 + more)]), {
    message: () => void results.push('delivered'),
    dropped: ({ code }) => void results.push(code),
  });
  expect(results).toEqual(['delivered', last]);
});
