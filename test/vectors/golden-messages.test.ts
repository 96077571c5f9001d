import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import * as serf from '../../src/serf/messages.ts';
import * as swim from '../../src/swim/messages/messages.ts';
import { hex, unhex } from './load.ts';

/** Decodes a whole message and encodes what it means. */
type Again = (message: Uint8Array) => Uint8Array;

const plain =
  <T>(decode: (body: Uint8Array) => T, encode: (message: T) => Uint8Array): Again =>
  (message) =>
    encode(decode(message.subarray(1)));

const coded =
  <T>({ decode, encode }: serf.MessageCodec<T>): Again =>
  (message) =>
    encode(decode(message));

/** The codecs of each layer, by a message's first byte. */
const CODECS: Readonly<Record<string, readonly (Again | undefined)[]>> = {
  memberlist: [
    plain(swim.decodePing, swim.encodePing),
    plain(swim.decodeIndirectPing, swim.encodeIndirectPing),
    plain(swim.decodeAck, swim.encodeAck),
    plain(swim.decodeSuspect, swim.encodeSuspect),
    plain(swim.decodeAlive, swim.encodeAlive),
    plain(swim.decodeDead, swim.encodeDead),
  ],
  serf: [
    coded(serf.leaveCodec),
    coded(serf.joinCodec),
    coded(serf.pushPullCodec),
    coded(serf.userEventCodec),
    coded(serf.queryCodec),
    coded(serf.queryResponseCodec),
    undefined,
    coded(serf.keyRequestCodec),
    coded(serf.keyResponseCodec),
  ],
};

/** The output of Go's encoders for each layer: a message's description, and its bytes in hex. */
const GOLDEN: Readonly<Record<string, Readonly<Record<string, string>>>> = JSON.parse(
  readFileSync(new URL('./data/golden-messages.json', import.meta.url), 'utf8'),
);

describe.each(Object.entries(CODECS))('the golden messages of %s', (layer, codecs) => {
  const shown = Object.entries(GOLDEN[layer] ?? {}).flatMap(([title, bytes]) => {
    const message = unhex(bytes);
    const again = codecs[message[0] ?? -1];
    // Later versions write signed fields otherwise, and what is inside a message has a first byte of its own.
    return again === undefined || /HEAD|filter|^ack payload/.test(title) ? [] : [{ title, message, again }];
  });

  it('are at least one of each kind', () => {
    const kinds = new Set(shown.map(({ message }) => message[0]));
    expect(kinds.size).toBe(codecs.filter((codec) => codec !== undefined).length);
  });

  it.each(shown)('$title is what our codec makes of its meaning', ({ message, again }) => {
    expect(hex(again(message))).toBe(hex(message));
  });
});
