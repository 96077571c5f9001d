// The connection from `admit` to a waiting `join`: TLS 1.3 with a pre-shared key, and then three lines of JSON.
// docs/protocol/admission.md has the design.

import type { TLSSocket } from 'node:tls';
import * as s from '../../api/schema.ts';

export const PSK_IDENTITY = 'reeve admit 1';
/** Only in TLS 1.3 does the exporter cover the whole handshake. OpenSSL uses a pre-shared key only with SHA-256. */
export const TLS_OPTIONS = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;
const EXPORTER_LABEL = 'EXPERIMENTAL reeve admit 1';
const EXPORTER_BYTES = 32;
const MAX_LINE_LENGTH = 4_096;

/** The waiting host signs `bindingOf` with the key whose fingerprint is the code. */
export const APPLICANT = s.object({ name: s.text, publicKey: s.text, signature: s.text });
export const GRANT = s.object({ key: s.text, label: s.text });
export const OUTCOME = s.object({ isJoined: s.flag, error: s.optional(s.text) });

type Line = s.Infer<typeof APPLICANT> | s.Infer<typeof GRANT> | s.Infer<typeof OUTCOME>;

/** Differs for every connection, so a relay that knows the code cannot pass a signature on. */
export function bindingOf(socket: TLSSocket): Buffer {
  return socket.exportKeyingMaterial(EXPORTER_BYTES, EXPORTER_LABEL, Buffer.alloc(0));
}

export function send(socket: TLSSocket, line: Line): void {
  socket.write(`${JSON.stringify(line)}\n`);
}

/** Returns undefined if the connection ends, or if the line is invalid. The sides take turns, so no line follows it. */
export async function receive<T>(socket: TLSSocket, schema: s.Schema<T>): Promise<T | undefined> {
  let line = '';
  try {
    for await (const text of socket.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
      line += text;
      if (line.length > MAX_LINE_LENGTH) return undefined;
      if (line.endsWith('\n')) break;
    }
    return s.parse(schema, JSON.parse(line));
  } catch {
    return undefined;
  }
}
