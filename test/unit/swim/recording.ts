import type { Address } from '../../../src/base/machine.ts';
import type { TraceRecord } from '../../../src/base/trace.ts';
import type { SwimConfig } from '../../../src/swim/config.ts';
import type { SwimDelegate, SwimNotice } from '../../../src/swim/delegate.ts';
import * as messages from '../../../src/swim/messages/messages.ts';
import { AckTable } from '../../../src/swim/probe/pings.ts';
import { Sender } from '../../../src/swim/sender.ts';
import { messagesOf } from '../../support/machines/lone-swim.ts';
import { SILENT_DELEGATE } from '../../support/machines/silent-delegate.ts';
import { swimBench } from './context.ts';

/** The version bytes of a reeve agent. */
export const REEVE_VSN = Uint8Array.of(1, 5, 1, 2, 5, 5);

const DECODERS = {
  ping: messages.decodePing,
  indirectPing: messages.decodeIndirectPing,
  ack: messages.decodeAck,
  nack: messages.decodeNack,
  alive: messages.decodeAlive,
  suspect: messages.decodeSuspect,
  dead: messages.decodeDead,
};
type Type = keyof typeof DECODERS;
type Sent<T extends Type> = ReturnType<(typeof DECODERS)[T]> & { to: Address };

/** A `swimBench` with a real sender. It records the node's messages, logs, metrics and notices. */
export function recordingBench(config: Partial<SwimConfig> = {}, delegate: Partial<SwimDelegate> = {}) {
  let sent: { to: Address; message: Uint8Array }[] = [];
  const logs: TraceRecord[] = [];
  const notices: SwimNotice[] = [];
  const metrics: Record<string, number[]> = {};
  const record = (name: string, value: number): void => {
    metrics[name] ??= [];
    metrics[name].push(value);
  };
  const bench = swimBench(
    { enableCompression: false, ...config },
    {
      effects: {
        sendDatagram: (to, bytes) => void sent.push(...messagesOf(bytes).map((message) => ({ to, message }))),
        openStream: () => 0,
        writeStream() {},
        closeStream() {},
      },
      delegate: { ...SILENT_DELEGATE, notice: (_now, notice) => void notices.push(notice), ...delegate },
      trace: { note: (log) => void logs.push(log) },
      metrics: { count: record, sample: record, gauge: record, timed: (_name, work) => work() },
    },
  );
  /** Removes and returns the sent messages of one type. */
  const take = <T extends Type>(type: T): Sent<T>[] => {
    const taken = sent.filter(({ message }) => message[0] === messages.MessageType[type]);
    sent = sent.filter(({ message }) => message[0] !== messages.MessageType[type]);
    return taken.map(({ to, message }) => ({ to, ...DECODERS[type](message.subarray(1)) }) as Sent<T>);
  };
  const sender = new Sender(bench.context, () => undefined);
  return { ...bench, acks: new AckTable(bench.context), sender, take, logs, notices, metrics };
}
