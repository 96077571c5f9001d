// The streaming commands. After its reply, such a command sends a stream of records that carry the request's Seq.

import { QUERY_ENDS, type QueryUntil } from '../../../../base/requests.ts';
import { parseEventFilter } from '../../../../events/filter.ts';
import { INTERNAL_QUERY_PREFIX, PING_QUERY, RPC_ERRORS } from '../../protocol.ts';
import {
  boolField,
  bytesField,
  int64Field,
  integerField,
  textField,
  textMapField,
  textsField,
} from '../../wire/fields.ts';
import { parseLogLevel } from '../streams/monitor.ts';
import { MAX_STREAMS } from '../streams/table.ts';
import { type Command, refusal } from './command.ts';

const NANOSECONDS_PER_MS = 1e6;

export const stream: Command = {
  run({ seq, streams }, body) {
    const filters = parseEventFilter(textField(body, 'Type'));
    if ('invalid' in filters) throw refusal(RPC_ERRORS.invalidFilter);
    if (streams.has(seq)) throw refusal(RPC_ERRORS.streamExists);
    if (streams.isFull) throw tooManyStreams();
    return { afterReply: () => streams.startEvents(seq, filters) };
  },
};

/** Subscribes to the agent's log. A connection can have only one monitor. */
export const monitor: Command = {
  run({ seq, streams }, body) {
    const text = textField(body, 'LogLevel');
    const level = parseLogLevel(text);
    if (level === undefined) throw refusal(`${RPC_ERRORS.unknownLogLevel}${text.toUpperCase()}`);
    if (streams.hasMonitor) throw refusal(RPC_ERRORS.monitorExists);
    return { afterReply: () => streams.startMonitor(seq, level) };
  },
};

/**
 * Sends a query. Acks and responses follow, and a `done` record ends the stream at the deadline. `Until` ends the
 * query earlier, and `FollowUp` asks the missing members. Both are reeve's extensions, which Serf ignores.
 */
export const query: Command = {
  run({ backend, seq, streams, isUnprivileged }, body) {
    const name = textField(body, 'Name');
    const payload = bytesField(body, 'Payload');
    const request = {
      name,
      payload,
      filterNodes: textsField(body, 'FilterNodes'),
      filterTags: textMapField(body, 'FilterTags'),
      requestAck: boolField(body, 'RequestAck'),
      relayFactor: integerField(body, 'RelayFactor', 0, 0xff),
      timeoutMs: Number(int64Field(body, 'Timeout')) / NANOSECONDS_PER_MS,
      until: untilOf(textField(body, 'Until')),
    };
    const isPing = name === PING_QUERY && payload === null;
    if (name.startsWith(INTERNAL_QUERY_PREFIX) && !isPing) throw refusal(RPC_ERRORS.internalQuery);
    if (streams.isFull) throw tooManyStreams();
    const records = backend.query({ ...request, isUnprivileged }, boolField(body, 'FollowUp'));
    return { afterReply: () => streams.startQuery(seq, records, request.until !== 'deadline') };
  },
};

function untilOf(text: string): QueryUntil {
  const until = QUERY_ENDS.find((known) => known === (text || 'deadline'));
  if (until === undefined) throw refusal(`Unknown query end '${text}': give ${QUERY_ENDS.join(', ')}`);
  return until;
}

function tooManyStreams(): Error {
  return refusal(
    `Connection has ${MAX_STREAMS} streams and queries, which is the limit; stop a stream or query, or open another connection`,
  );
}
