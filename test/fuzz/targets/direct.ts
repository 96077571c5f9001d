import { NO_BYTES } from '../../../src/base/bytes.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { envelopeOf } from '../../../src/swim/config.ts';
import {
  decodeFrame,
  FrameType,
  frameInAck,
  frameInPing,
  NONCE_BYTES,
} from '../../../src/swim/direct/frames.ts';
import { encodeCount, RecordCodec, RecordType } from '../../../src/swim/direct/records.ts';
import { HERE, type LoneSwim, loneSwim, STILL } from '../../support/machines/lone-swim.ts';
import { swimConfig } from '../../support/machines/swim-node.ts';
import { hold, type Target } from '../target.ts';

const nonce = new Uint8Array(NONCE_BYTES).fill(1);
const FROM_B = { from: 'b', to: 'a', nonce, topic: 't' };
const HELLO = frameInAck({ ...FROM_B, type: FrameType.hello });
const REQUEST = frameInPing({ ...FROM_B, type: FrameType.request, size: 16 }, '', 0);
/** Longer than every timeout of the channel. */
const LONG_MS = 700_000;

/** A node that echoes requests and has issued one session. Its seed is fixed, so the session is always the same. */
function target() {
  const lone = loneSwim(STILL);
  const delivered: Uint8Array[] = [];
  lone.swim.direct.datagrams.listen('t', (_now, _from, payload) => delivered.push(payload));
  lone.swim.direct.requests.serve('t', (now, _from, payload, respond) => {
    delivered.push(payload);
    respond(now, payload);
  });
  lone.receive(HELLO);
  return { lone, delivered, welcome: decodeFrame(lone.takeSent()[0]?.message ?? NO_BYTES) };
}

function holdAllClosed(lone: LoneSwim): void {
  lone.pass(LONG_MS);
  hold(
    [...lone.streams.values()].every(({ closed }) => closed),
    'every connection is closed in the end',
  );
}

const frames: Target = {
  name: 'direct-frame',
  seeds: () => {
    const { offeredProcessId: processId, offeredSession: session } = target().welcome;
    const offer = { offeredProcessId: nonce, offeredSession: 1 };
    return [
      HELLO,
      REQUEST,
      frameInAck({ ...FROM_B, ...offer, type: FrameType.welcome }),
      frameInAck({
        ...FROM_B,
        ...offer,
        type: FrameType.message,
        processId,
        session,
        seq: 1,
        payload: nonce,
      }),
    ];
  },
  run: (input) => {
    const { lone, delivered } = target();
    lone.receive(input);
    const once = delivered.length;
    lone.receive(input);
    lone.accept(input);
    hold(delivered.length === once, 'a repeated frame is not delivered');
    holdAllClosed(lone);
  },
};

/** The input is a list of records, each as a length byte, a type byte and the body. Type 0 writes the body unsealed. */
const records: Target = {
  name: 'direct-records',
  seeds: () => [
    Uint8Array.of(4, RecordType.credit, ...encodeCount(0), 2, RecordType.data, 1, 2, 0, RecordType.end),
    Uint8Array.of(1, RecordType.data, 1, 2, RecordType.abort, 110, 111),
    Uint8Array.of(6, 0, ...encodeCount(20), 1, 2),
  ],
  run: (input) => {
    const { lone, delivered } = target();
    const { id, written } = lone.accept(REQUEST);
    const nonces = { local: nonce, remote: decodeFrame(written[0] ?? NO_BYTES).challenge };
    const codec = new RecordCodec(envelopeOf(swimConfig('b', HERE, STILL)), seededRandom(1), nonces);
    for (let at = 0; at + 2 <= input.length;) {
      const [length = 0, type = 0] = input.subarray(at, at + 2);
      const body = input.subarray(at + 2, at + 2 + length);
      at += 2 + length;
      lone.swim.stream(0, id, { type: 'data', bytes: type === 0 ? body : codec.seal({ type, body }) });
    }
    hold(delivered.length <= 1, 'a request is handled at most once');
    hold(
      delivered.every(({ length }) => length <= 16),
      'a request is no larger than it was announced',
    );
    holdAllClosed(lone);
  },
};

export const DIRECT_TARGETS: readonly Target[] = [frames, records];
