import { ipBytes } from '../../src/base/address.ts';
import { encodeRelay, queryResponseCodec } from '../../src/serf/messages.ts';
import { until } from '../support/until.ts';

let markers = 0;

/**
 * Resolves when an agent has handled the datagrams sent before. It asks the agent to relay a marker back to `peerIp`,
 * which changes no state. A ping would not do: Serf answers pings at once and queues other messages. It takes the
 * newest message of that queue first, so the first marker may overtake earlier messages and a second one follows.
 */
export async function relayRoundTrip(
  peerIp: string,
  send: (message: Uint8Array) => void,
  hasReturned: (marker: Uint8Array) => boolean,
): Promise<void> {
  const dest = { ip: ipBytes(peerIp) ?? new Uint8Array(0), port: 7946, zone: '' };
  for (let round = 0; round < 2; round += 1) {
    markers += 1;
    const marker = queryResponseCodec.encode({
      ltime: 1,
      id: markers,
      from: 'marker',
      flags: 0,
      payload: null,
    });
    send(encodeRelay({ dest, destName: '' }, marker));
    await until('the agent to relay the marker', () => hasReturned(marker));
  }
}
