import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { bytesOfText, joinBytes, ownBuffer } from '../../../src/base/bytes.ts';
import { encodeName, encodeRecord } from '../../../src/features/dns/core/codec.ts';
import { decodeInput } from '../../../src/features/jobs/core/target/requests.ts';
import { JobOutput } from '../../../src/features/jobs/target/output.ts';
import { eventOfJson } from '../../../src/handlers/input/event-json.ts';
import { readFile } from '../../../src/system/files/files.ts';
import { OutputTail } from '../../../src/system/programs/outputs.ts';
import { folderOfTest } from '../../support/folder.ts';

function filled<T extends { push(bytes: Uint8Array): void }>(output: T): T {
  for (const text of ['one ', 'two ', 'three']) output.push(Buffer.from(text));
  return output;
}

function fileBytes(): Uint8Array | undefined {
  const path = join(folderOfTest(), 'file');
  writeFileSync(path, 'text');
  return readFile(path)?.bytes;
}

function savedPayload(): Uint8Array | null | undefined {
  const event = eventOfJson({ event: 'user', name: 'deploy', ltime: 1, payload: 'v1' });
  return event?.type === 'user' ? event.payload : undefined;
}

it.each<[string, () => Uint8Array | null | undefined]>([
  ['a copy', () => ownBuffer(Buffer.from('text'))],
  ['joined bytes', () => joinBytes([Buffer.from('a'), Buffer.from('b')])],
  ['encoded text', () => bytesOfText('café')],
  ['encoded text that is not UTF-8', () => bytesOfText('caf\udce9')],
  ['a small file', fileBytes],
  ["a saved event's payload", savedPayload],
  ["a program's output", () => filled(new OutputTail(8)).bytes()],
  ["a job's output", () => filled(new JobOutput()).snapshot().output],
  ["a job's input", () => decodeInput('dGV4dA==')],
  ['a DNS name', () => encodeName('web.reeve')],
  ['a DNS record', () => encodeRecord({ type: 'address', ip: '10.0.0.1' }, 0)],
])("%s keeps no slab of Buffer's pool alive", (_what, create) => {
  const bytes = create();
  expect(bytes?.length).toBeGreaterThan(0);
  expect(bytes?.buffer.byteLength).toBe(bytes?.length);
});
