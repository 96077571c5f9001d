import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { decodeState, encodeState } from '../../src/swim/exchange/state-codec.ts';
import { factsOf, readAlive } from '../../src/swim/members/claims.ts';
import { MemberTable } from '../../src/swim/members/table.ts';
import {
  decodeAlive,
  decodePushPull,
  encodeAlive,
  encodePushPull,
  type PushPullNode,
} from '../../src/swim/messages/messages.ts';

const CONFIG = { bindPort: 7946, protocolVersion: 2 };
const STATES = ['alive', 'suspect', 'dead', 'left'] as const;

const bytes = (maxLength: number) => fc.uint8Array({ maxLength });
/** Few names, addresses and metadata, so that members come up again as they were and changed. */
const node = fc.record<PushPullNode>({
  name: fc.oneof(fc.constantFrom('a', 'b', 'node-3', 'nöde', 'x'.repeat(40), 'State'), fc.string()),
  addr: fc.oneof(fc.constantFrom(Uint8Array.of(10, 0, 0, 1), Uint8Array.of(10, 0, 0, 2)), bytes(16)),
  port: fc.constantFrom(7946, 7947, 0),
  meta: fc.oneof(
    fc.constant(new Uint8Array(0)),
    fc.constant(new TextEncoder().encode('Incarnation')),
    bytes(600),
  ),
  incarnation: fc.oneof(fc.nat({ max: 200 }), fc.nat({ max: 0xffff_ffff })),
  state: fc.integer({ min: 0, max: 3 }),
  vsn: fc.oneof(fc.constant(Uint8Array.of(1, 5, 2, 2, 5, 5)), bytes(8)),
});

describe('a decoded state', () => {
  it('matches the message, both on the first read and when every entry is already known', async () => {
    await fc.assert(
      fc.property(fc.array(node, { maxLength: 8 }), fc.boolean(), bytes(20), (nodes, join, userState) => {
        const body = encodePushPull({ join, nodes, userState }).subarray(1);
        const plain = decodePushPull(body);
        const expected = plain.nodes.map((read) => ({
          facts: factsOf(read, read.name, CONFIG),
          incarnation: read.incarnation,
          state: read.state,
        }));
        for (let round = 0; round < 2; round += 1) {
          const state = decodeState(body, CONFIG);
          expect({ ...state, userState: [...state.userState] }).toEqual({
            join,
            members: expected,
            userState: [...userState],
          });
        }
      }),
    );
  });

  it('shares the facts of a member between two reads until they change', () => {
    const read = (meta: string) => {
      const entry: PushPullNode = {
        name: 'shared-once',
        addr: Uint8Array.of(10, 1, 2, 3),
        port: 7946,
        meta: Buffer.from(meta),
        incarnation: 1,
        state: 0,
        vsn: Uint8Array.of(1, 5, 2, 2, 5, 5),
      };
      const body = encodePushPull({ join: false, nodes: [entry], userState: new Uint8Array(0) }).subarray(1);
      return decodeState(body, CONFIG).members[0]!.facts;
    };
    const first = read('one');
    expect(read('one')).toBe(first);
    expect(Buffer.from(read('two').meta).toString()).toBe('two');
    expect(Buffer.from(first.meta).toString()).toBe('one');
  });

  it('does not share unusually large entries', () => {
    const read = (name: string, meta: number) =>
      factsOf(
        { addr: Uint8Array.of(10, 1, 2, 3), port: 1, meta: new Uint8Array(meta), vsn: new Uint8Array(6) },
        name,
        CONFIG,
      );
    expect(read('x'.repeat(255), 512)).toBe(read('x'.repeat(255), 512));
    expect(read('x'.repeat(256), 0)).not.toBe(read('x'.repeat(256), 0));
    expect(read('large', 513)).not.toBe(read('large', 513));
  });

  it('uses the local port for a member without one, also on repeated reads', () => {
    const entry: PushPullNode = {
      name: 'portless',
      addr: Uint8Array.of(10, 1, 2, 3),
      port: 0,
      meta: new Uint8Array(0),
      incarnation: 1,
      state: 0,
      vsn: Uint8Array.of(1, 5, 2, 2, 5, 5),
    };
    const body = encodePushPull({ join: false, nodes: [entry], userState: new Uint8Array(0) }).subarray(1);
    for (const bindPort of [7946, 8000, 7946]) {
      expect(decodeState(body, { bindPort, protocolVersion: 2 }).members[0]!.facts.port).toBe(bindPort);
      expect(decodeState(body, { bindPort, protocolVersion: 1 }).members[0]!.facts.port).toBe(bindPort);
    }
  });
});

describe('an encoded state', () => {
  it('lists every member of the table', async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(node, { selector: ({ name }) => name, maxLength: 8 }), (nodes) => {
        const members = new MemberTable(seededRandom(1));
        for (const { name, incarnation, state, ...fields } of nodes) {
          const record = members.insert(factsOf(fields, name, CONFIG));
          record.incarnation = incarnation;
          members.setStatus(record, STATES[state]!, 1);
        }
        const listed = Array.from(members.values(), ({ facts, incarnation, status }) => {
          return { ...facts, incarnation, state: STATES.indexOf(status) };
        });
        const userState = Buffer.from('user');
        const plain = encodePushPull({ join: true, nodes: listed, userState });
        expect(Buffer.from(encodeState(true, members, userState)).equals(plain)).toBe(true);
      }),
    );
  });
});

describe('an alive message', () => {
  it('decodes the same on the first and on repeated reads', async () => {
    await fc.assert(
      fc.property(node, ({ name, ...fields }) => {
        const body = encodeAlive({ ...fields, node: name }).subarray(1);
        for (const config of [
          CONFIG,
          { ...CONFIG, bindPort: 8000 },
          { bindPort: 9000, protocolVersion: 1 },
          CONFIG,
        ]) {
          const plain = decodeAlive(body);
          const facts = factsOf(plain, name, config);
          const expected = { facts, incarnation: plain.incarnation, bootstrap: false };
          expect(readAlive(body, config)).toEqual(expected);
        }
      }),
    );
  });
});
