import { setTimeout as sleep } from 'node:timers/promises';
import { NetTransport } from '../../src/runtime/network/net-transport.ts';
import { needs } from '../support/machine.ts';
import { until } from '../support/until.ts';
import { type TransportLab, transportContract } from './transport.ts';

/** Creates transports on loopback sockets. The transports take the addresses in turn, to model separate hosts. */
function loopbackLab(addresses: readonly string[]): () => TransportLab {
  return () => {
    let next = 0;
    return {
      create: () => {
        const ip = addresses[next % addresses.length] as string;
        next += 1;
        return { ip, transport: new NetTransport({ ip, port: 0 }) };
      },
      runUntil: (done) => until(done),
      // This delay precedes only assertions that nothing more happened, so a busy machine cannot make them fail.
      settle: () => sleep(30),
    };
  };
}

transportContract(
  'loopback, IPv4',
  loopbackLab(['127.83.1.1', '127.83.1.2', '127.83.1.3']),
  needs('127.0.0.0/8'),
);
transportContract('loopback, IPv6', loopbackLab(['::1']), needs('IPv6'));
