// The format of a join token: `reeve1-`, then base64url of fields and a checksum. Each field starts with one byte for
// its length. The fields are the key, the label, and one field for each address (4 or 16 bytes, and a 16-bit port).

import { createHash } from 'node:crypto';
import type { JoinInfo } from '../../api/join-info.ts';
import { ipBytes, ipText, parseHostPort } from '../../base/address.ts';
import { decodeBase64 } from '../../base/base64.ts';
import { bytesOfText, textOfBytes } from '../../base/bytes.ts';
import type { Address } from '../../base/machine.ts';
import { fixable } from '../../base/message.ts';
import { explained } from '../../servers/rpc/client/advice.ts';
import type { AgentClient } from '../../servers/rpc/client/client.ts';
import { ifSupported } from '../../servers/rpc/client/if-supported.ts';

const PREFIX = 'reeve1-';
const CHECKSUM_BYTES = 4;
const PORT_BYTES = 2;
const KEY_SIZES = [16, 24, 32];

export interface JoinToken {
  readonly key: Uint8Array;
  readonly label: string;
  readonly addresses: readonly Address[];
}

export function encodeToken({ key, label, addresses }: JoinToken): string {
  const places = addresses.map(({ ip, port }) => [...(ipBytes(ip) ?? []), port >> 8, port & 0xff]);
  const body = Buffer.from([key, bytesOfText(label), ...places].flatMap((field) => [field.length, ...field]));
  return PREFIX + Buffer.concat([body, checksum(body)]).toString('base64url');
}

/** Returns the token for an agent's cluster. Throws if the cluster has no key. */
function tokenOf({ keys: [primary], label, addresses }: JoinInfo): string {
  if (primary === undefined) {
    throw fixable(
      'This agent has no gossip key, so there is no join token.',
      "If the agent is alone, run 'reeve init'.",
      MIGRATION,
    );
  }
  const parsed = addresses.flatMap((text) => parseHostPort(text) ?? []);
  return encodeToken({ key: decodeBase64(primary), label, addresses: parsed });
}

/**
 * Returns a token that works even if the agent has left an earlier cluster. No request may follow on this connection.
 * @param keepHold whether a renamed host continues to wait for its cluster, and so keeps its files
 */
export async function issueToken(client: AgentClient, { keepHold = false } = {}): Promise<string> {
  const info = await explained('Error creating the token', client.call('join-info'));
  const token = tokenOf(info);
  if (keepHold && info.hasPeersSetAside) return token;
  await explained('Error creating the token', ifSupported(client.call('accept-joins')));
  return token;
}

export const MIGRATION = 'To encrypt the cluster, see docs/encryption.md';
export const NEW_TOKEN = "To get a token on a member, run 'sudo reeve token'.";

export function joinCommand(program: string, token: string): string {
  return `sudo ${program} join ${token}`;
}

/** `reeve1-PAYLOAD` at the start of a word. The groups are the format's version and the payload. */
const TOKEN_IN_TEXT = /(?<![\w-])reeve(\d+)-([\w-]*)/g;

/**
 * Finds and decodes the token in `text`, which may be a whole command line. No error message contains any of `text`.
 */
export function decodeToken(text: string): JoinToken {
  const found = [...text.matchAll(TOKEN_IN_TEXT)];
  if (found.length === 0)
    throw fixable(`This is not a join token, which starts with '${PREFIX}'. Nothing was changed.`, NEW_TOKEN);
  const current = found.filter(([, version]) => version === '1');
  if (current.length === 0) {
    throw fixable(
      'This version of reeve does not know the format of the join token.',
      'Upgrade reeve on this host.',
    );
  }
  const token = current
    .map(([, , payload = '']) => readPayload(payload))
    .find((decoded) => decoded !== undefined);
  if (token !== undefined) return token;
  throw fixable(
    'The join token is incomplete or mistyped: its checksum does not match. Nothing was changed.',
    NEW_TOKEN,
  );
}

function readPayload(payload: string): JoinToken | undefined {
  const bytes = Buffer.from(payload, 'base64url');
  const body = bytes.subarray(0, -CHECKSUM_BYTES);
  if (bytes.toString('base64url') !== payload || !checksum(body).equals(bytes.subarray(body.length))) return;
  const fields: Buffer[] = [];
  for (let at = 0; at < body.length; at += 1 + body.readUInt8(at)) {
    fields.push(body.subarray(at + 1, at + 1 + body.readUInt8(at)));
  }
  const [key, label, ...places] = fields;
  const addresses = places.flatMap((place) => {
    const ip = ipText(place.subarray(0, -PORT_BYTES));
    return ip === undefined ? [] : [{ ip, port: place.readUInt16BE(place.length - PORT_BYTES) }];
  });
  if (key === undefined || !KEY_SIZES.includes(key.length) || label === undefined || addresses.length === 0)
    return;
  return { key: Uint8Array.from(key), label: textOfBytes(label), addresses };
}

function checksum(body: Uint8Array): Buffer {
  return createHash('sha256').update(body).digest().subarray(0, CHECKSUM_BYTES);
}
