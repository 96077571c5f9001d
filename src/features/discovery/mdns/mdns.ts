import { hostname } from 'node:os';
import { ipText } from '../../../base/address.ts';
import { Counters } from '../../../base/counters.ts';
import { CodedError, messageOf, WireError } from '../../../base/errors.ts';
import type { Address } from '../../../base/machine.ts';
import type { TraceLevel } from '../../../base/trace.ts';
import type { FeatureHost } from '../../../feature-api/feature-host.ts';
import { systemText } from '../../../system/errors.ts';
import { startTimer, type Timer } from '../../../system/timers.ts';
import { type DnsMessage, decodeDns, encodeDns } from '../../dns/core/codec.ts';
import { Joiner } from './joiner.ts';
import { type Family, GROUPS, type MdnsNetwork, type MdnsSocket, systemNetwork } from './network.ts';
import { type Announcement, agentsIn, createZone, pollQuery, responsesTo, type Zone } from './zone.ts';

export const POLL_INTERVAL_MS = 60_000;
export const POLL_LISTEN_MS = 1_000;
/**
 * The rate limit for responses. The limit is high enough for the polls of a large cluster. The limit also prevents an
 * attacker from flooding a victim with responses by spoofing the victim's address.
 */
export const MAX_ANSWERS_PER_SECOND = 200;

export interface MdnsOptions {
  readonly announcement: Announcement;
  /** Returns the agent's current IP address, which replaces the one in `announcement`. */
  readonly currentIp?: () => string;
  readonly families: readonly Family[];
  readonly network: MdnsNetwork;
  /**
   * Makes the agent join `addresses`. Resolves with the number of agents that responded, and rejects if no agent
   * responded.
   */
  readonly join: (addresses: readonly string[]) => Promise<number>;
  readonly log: (level: TraceLevel, text: string) => void;
}

/**
 * Announces this agent on the local network. Also finds other agents of the same cluster on that network and joins them
 * (agent.md 12).
 */
export class Mdns {
  readonly #options: MdnsOptions;
  #zone: Zone;
  readonly #joiner: Joiner;
  readonly #counters = new Counters();
  readonly #sockets = new Set<MdnsSocket>();
  #timer: Timer | undefined;
  #ip: string;
  #listening = false;
  #closed = false;
  #second = 0;
  #answersThisSecond = 0;

  /**
   * Starts listening and polling. An address family that this host does not support is skipped.
   *
   * @throws CodedError `ERR_START_MDNS` if no family works, or `ERR_MDNS_NAME` if a name is too long for DNS
   */
  static async start(options: MdnsOptions): Promise<Mdns> {
    const mdns = new Mdns(options);
    await mdns.#listen();
    void mdns.#poll();
    return mdns;
  }

  private constructor(options: MdnsOptions) {
    this.#options = options;
    this.#zone = createZone(options.announcement);
    this.#ip = options.announcement.address.ip;
    this.#joiner = new Joiner({ join: options.join, log: options.log, counters: this.#counters });
  }

  #followAddress(): void {
    const { announcement, currentIp } = this.#options;
    const ip = currentIp?.() ?? this.#ip;
    if (ip === this.#ip) return;
    this.#ip = ip;
    this.#zone = createZone({ ...announcement, address: { ...announcement.address, ip } });
  }

  /** Addresses of this cluster's agents that were discovered and tried, for later rejoin attempts. */
  get discovered(): readonly string[] {
    return this.#joiner.tried;
  }

  /** The number of dropped messages, by reason. The returned map keeps updating. */
  get counters(): ReadonlyMap<string, number> {
    return this.#counters.values;
  }

  /** Stops discovery, and resolves when every socket is closed. Idempotent. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#joiner.close();
    clearTimeout(this.#timer);
    await this.#closeAll([...this.#sockets]);
  }

  async #listen(): Promise<void> {
    const { families, network } = this.#options;
    const failures = await this.#forEach(families, async (family) => {
      const socket: MdnsSocket = await network.listen(family, (from, bytes) => {
        this.#receive(bytes, (message) =>
          message.response ? this.#found(message) : this.#answer(socket, from, message),
        );
      });
      this.#sockets.add(socket);
    });
    if (failures.length < families.length) return;
    throw new CodedError(
      'ERR_START_MDNS',
      `No multicast listeners could be started (${failures.join(', ')})`,
    );
  }

  /** Queries both multicast groups, listens for responses, and schedules the next poll. */
  async #poll(): Promise<void> {
    this.#timer = startTimer(() => void this.#poll(), POLL_INTERVAL_MS);
    const { families, log } = this.#options;
    const query = encodeDns(pollQuery(this.#zone.service));
    const asking: MdnsSocket[] = [];
    this.#listening = true;
    const failures = await this.#forEach(families, async (family) => {
      asking.push(await this.#ask(family, query));
    });
    if (this.#closed) {
      await this.#closeAll(asking);
      return;
    }
    if (failures.length === families.length)
      log('ERR', `Failed to poll for new hosts: ${failures.join(', ')}`);
    startTimer(() => {
      this.#listening = false;
      void this.#closeAll(asking);
    }, POLL_LISTEN_MS).unref();
  }

  async #ask(family: Family, query: Uint8Array): Promise<MdnsSocket> {
    const socket = await this.#options.network.ask(family, (_from, bytes) => {
      this.#receive(bytes, (message) => this.#found(message));
    });
    this.#sockets.add(socket);
    try {
      await socket.send(GROUPS[family], query);
      return socket;
    } catch (error) {
      await this.#closeAll([socket]);
      throw error;
    }
  }

  /** Runs `work` for all address families concurrently. Resolves with an error message for each family that failed. */
  async #forEach(
    families: readonly Family[],
    work: (family: Family) => Promise<void>,
  ): Promise<readonly string[]> {
    const results = await Promise.allSettled(families.map(work));
    return results.flatMap((result, i) =>
      result.status === 'rejected' ? [`${families[i]}: ${systemText(result.reason)}`] : [],
    );
  }

  #receive(bytes: Uint8Array, handle: (message: DnsMessage) => void): void {
    if (this.#closed) return;
    try {
      handle(decodeDns(bytes));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#counters.add(`drop:${error.code}`);
    }
  }

  #found(message: DnsMessage): void {
    if (!this.#listening) return;
    for (const address of agentsIn(message, this.#zone.service)) this.#joiner.offer(address);
  }

  /**
   * Always responds by unicast, because Serf receives responses only at the address and port from which it sent the
   * query.
   */
  #answer(socket: MdnsSocket, from: Address, message: DnsMessage): void {
    this.#followAddress();
    for (const response of responsesTo(this.#zone, message)) {
      if (!this.#mayAnswer()) {
        this.#counters.add('drop:mdns-answer');
        continue;
      }
      socket.send(from, encodeDns(response)).catch(() => this.#counters.add('drop:mdns-send'));
    }
  }

  #mayAnswer(): boolean {
    const second = Math.floor(performance.now() / 1_000);
    if (second !== this.#second) this.#answersThisSecond = 0;
    this.#second = second;
    this.#answersThisSecond += 1;
    return this.#answersThisSecond <= MAX_ANSWERS_PER_SECOND;
  }

  async #closeAll(sockets: readonly MdnsSocket[]): Promise<void> {
    const open = sockets.filter((socket) => this.#sockets.delete(socket));
    await Promise.all(open.map((socket) => socket.close()));
  }
}

interface MdnsConfig {
  readonly values: {
    readonly discover: string;
    readonly interface: string;
    readonly replay_on_join: boolean;
    readonly 'mdns.interface': string;
    readonly 'mdns.disable_ipv4': boolean;
    readonly 'mdns.disable_ipv6': boolean;
  };
}

/**
 * Starts multicast DNS discovery, if it is configured.
 *
 * @throws CodedError `ERR_START_MDNS` with Serf's text
 */
export async function startMdns(
  { cluster, log, config, nodeName }: FeatureHost<MdnsConfig>,
  join: (addresses: readonly string[], replay: boolean) => Promise<number>,
): Promise<Mdns | undefined> {
  const { values } = config();
  if (values.discover === '') return undefined;
  const { addr, port } = cluster.localMember();
  const families: Family[] = [];
  if (!values['mdns.disable_ipv4']) families.push('IPv4');
  if (!values['mdns.disable_ipv6']) families.push('IPv6');
  try {
    return await Mdns.start({
      announcement: {
        cluster: values.discover,
        nodeName,
        hostName: hostname(),
        address: { ip: ipText(addr) ?? '', port },
      },
      currentIp: () => ipText(cluster.localMember().addr) ?? '',
      families,
      network: systemNetwork(values['mdns.interface'] || values.interface),
      join: (addresses) => join(addresses, values.replay_on_join),
      log: (level, text) => log.write(level, 'agent.mdns', text),
    });
  } catch (error) {
    throw new CodedError('ERR_START_MDNS', `Error starting mDNS listener: ${messageOf(error)}`, {
      cause: error,
    });
  }
}
