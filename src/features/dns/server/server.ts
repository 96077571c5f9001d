import type { HealthProblem } from '../../../api/health.ts';
import { hostPort, ipText } from '../../../base/address.ts';
import { Counters } from '../../../base/counters.ts';
import type { Address, Millis } from '../../../base/machine.ts';
import { systemRandom } from '../../../runtime/system.ts';
import { codeOf, systemText } from '../../../system/errors.ts';
import { repeat } from '../../../system/platform/clock.ts';
import { ownerOfPort } from '../../../system/programs/processes.ts';
import type { DnsConfig } from '../config.ts';
import { Responder } from '../core/responder.ts';
import { DnsListener } from './listener.ts';
import { type ClusterAccess, LiveView } from './live-view.ts';

/** How often the server checks for problems, and for changes that no event reports. */
const POLL_INTERVAL_MS: Millis = 1_000;
/**
 * How often the server retries a failed bind. With a wildcard address, the server also checks the host's addresses for
 * changes at this interval.
 */
const BIND_INTERVAL_MS: Millis = 2_000;

export interface ServerHost extends ClusterAccess {
  readonly log: (level: 'INFO' | 'WARN', text: string) => void;
}

/** The DNS server of an agent. While the server has no configuration, it opens no sockets and runs no timers. */
export class DnsServer {
  readonly #host: ServerHost;
  readonly #counters = new Counters();
  readonly #socketCounters = new Counters();
  readonly #responder = new Responder(systemRandom(), this.#counters);
  readonly #view: LiveView;
  #running:
    | { readonly config: DnsConfig; readonly listener: DnsListener; readonly ended: AbortController }
    | undefined;
  /** A promise chain that serializes the opening and closing of sockets. */
  #steps: Promise<void> = Promise.resolve();
  /**
   * The error of the last attempt to bind, or an empty string after a success. Undefined until the first attempt has
   * finished.
   */
  #bindError: string | undefined;
  #logged: readonly string[] = [];

  constructor(host: ServerHost) {
    this.#host = host;
    this.#view = new LiveView(host, () => this.#publish());
    // Defer the refresh, because the catalog calls this listener while the protocol is still processing the change.
    host.services.onChange(() => queueMicrotask(() => this.#running && this.#view.refresh()));
  }

  /** Applies the configuration, or stops the server if `config` is undefined. A failed bind is logged and retried. */
  configure(config: DnsConfig | undefined): Promise<void> {
    return this.#enqueue(async () => {
      const before = this.#running;
      if (before && config && hostPort(before.config.address) === hostPort(config.address)) {
        this.#running = { ...before, config };
      } else {
        before?.ended.abort();
        await before?.listener.close();
        this.#bindError = undefined;
        this.#running = config && this.#start(config);
      }
      if (config === undefined) return;
      this.#running?.listener.setRateLimit(config.rateLimit);
      this.#view.poll();
      this.#publish();
      await this.#bind();
    });
  }

  counters(): ReadonlyMap<string, number> {
    const ofSockets = [...this.#socketCounters.values].map(
      ([name, count]) => [name.replace(/^(drop:)?/, '$1dns-'), count] as const,
    );
    const all = new Map(this.#counters.values);
    for (const [name, count] of ofSockets) all.set(name, (all.get(name) ?? 0) + count);
    return all;
  }

  problems(): readonly HealthProblem[] {
    if (this.#running === undefined) return [];
    const next =
      'free the port or change dns_addr; a port below 1024 requires the capability CAP_NET_BIND_SERVICE';
    const bind: readonly HealthProblem[] = this.#bindError
      ? [{ what: 'dns', severity: 'critical', text: this.#bindError, next }]
      : [];
    return [...bind, ...this.#view.problems()];
  }

  #enqueue(step: () => Promise<void>): Promise<void> {
    this.#steps = this.#steps.then(step);
    return this.#steps;
  }

  #start(config: DnsConfig) {
    const listener = new DnsListener({
      address: config.address,
      ownIp: ipText(this.#host.cluster.localMember().addr) ?? '127.0.0.1',
      counters: this.#counters,
      socketCounters: this.#socketCounters,
      clock: this.#host.clock,
      respond: (now, query, transport) => {
        this.#view.refresh();
        return this.#responder.respond(now, query, transport);
      },
    });
    const ended = new AbortController();
    repeat(this.#host.clock, POLL_INTERVAL_MS, () => this.#poll(), ended.signal);
    repeat(this.#host.clock, BIND_INTERVAL_MS, () => void this.#enqueue(() => this.#bind()), ended.signal);
    return { config, listener, ended };
  }

  #publish(): void {
    if (this.#running !== undefined)
      this.#responder.update(this.#view.current, this.#running.config, this.#view.isReady);
  }

  #poll(): void {
    this.#view.poll();
    const texts = this.#view.isReady ? this.#view.problems().map(({ text }) => text) : [];
    for (const text of texts) if (!this.#logged.includes(text)) this.#host.log('WARN', text);
    this.#logged = texts;
  }

  async #bind(): Promise<void> {
    if (this.#running === undefined) return;
    const { listener, config } = this.#running;
    const before = this.#bindError;
    try {
      await listener.bind();
      this.#bindError = '';
      if (before !== '')
        this.#host.log(
          'INFO',
          `DNS server listening on ${hostPort(config.address)} for the domain ${config.domain}`,
        );
    } catch (error) {
      this.#bindError = `the DNS server cannot listen at ${hostPort(config.address)}: ${systemText(error)}`;
      if (before === this.#bindError) return;
      this.#host.log(
        'WARN',
        `${this.#bindError}${usedBy(config.address, error)}; the agent keeps running and will retry`,
      );
    }
  }
}

function usedBy(address: Address, error: unknown): string {
  const owner = codeOf(error) === 'EADDRINUSE' ? ownerOfPort(address, ['udp', 'tcp']) : undefined;
  return owner === undefined ? '' : ` (by ${owner})`;
}
