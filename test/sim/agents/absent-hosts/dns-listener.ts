import type { ListenerOptions } from '../../../../src/features/dns/server/listener.ts';

/** The options of each new listener, through which a test sends queries. */
export const dnsListeners: ListenerOptions[] = [];

/** Replaces the DNS server's listener, and opens no sockets. */
export class DnsListener {
  constructor(options: ListenerOptions) {
    dnsListeners.push(options);
  }

  setRateLimit(): void {}

  async bind(): Promise<void> {}

  async close(): Promise<void> {}
}
