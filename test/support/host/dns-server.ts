import { createSocket, type Socket } from 'node:dgram';
import type { SrvRecord } from 'node:dns';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';

/** The size of a DNS message's header, which precedes the question. */
const HEADER_BYTES = 12;

const TYPE_A = 1;
const TYPE_SRV = 33;

/**
 * A DNS server on loopback for one test. It serves the configured A and SRV records, and counts the queries.
 */
export class DnsServer {
  /** IPv4 addresses by name. A test may replace them at any time. */
  readonly records = new Map<string, readonly string[]>();
  /** SRV records by service name. */
  readonly services = new Map<string, readonly SrvRecord[]>();
  /** Queries for these names get no response, as if the server were unreachable. */
  readonly silent = new Set<string>();
  readonly #socket: Socket;
  asked = 0;

  /** By default, listens on any free port. */
  static async start(ip: string, port = 0): Promise<DnsServer> {
    const socket = createSocket('udp4');
    socket.bind(port, ip);
    await once(socket, 'listening');
    return new DnsServer(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('message', (question, from) => {
      this.asked += 1;
      const answer = this.#answer(question);
      if (answer !== undefined) socket.send(answer, from.port, from.address);
    });
  }

  /** Resolves a name through this server only. */
  readonly lookup = (host: string): Promise<readonly string[]> => this.#resolver(host).resolve4(host);

  /** Resolves a service through this server only. */
  readonly lookupService = (service: string): Promise<SrvRecord[]> =>
    this.#resolver(service).resolveSrv(service);

  close(): void {
    this.#socket.close();
  }

  #answer(question: Buffer): Buffer | undefined {
    let at = HEADER_BYTES;
    const labels: string[] = [];
    for (let length = question.readUInt8(at); length > 0; length = question.readUInt8(at)) {
      labels.push(question.toString('latin1', at + 1, at + 1 + length));
      at += 1 + length;
    }
    const name = labels.join('.').toLowerCase();
    if (this.silent.has(name)) return undefined;
    const type = question.readUInt16BE(at + 1);
    const known = (type === TYPE_A && this.records.get(name)) || [];
    const answers =
      type === TYPE_SRV
        ? this.services.get(name)?.map(srvAnswer)
        : this.records.has(name)
          ? known.map((ip) => answer(TYPE_A, Buffer.from(ip.split('.').map(Number))))
          : undefined;
    const header = Buffer.alloc(HEADER_BYTES);
    question.copy(header, 0, 0, 2);
    header.writeUInt16BE(answers === undefined ? 0x8583 : 0x8580, 2);
    header.writeUInt16BE(1, 4);
    header.writeUInt16BE(answers?.length ?? 0, 6);
    return Buffer.concat([header, question.subarray(HEADER_BYTES, at + 5), ...(answers ?? [])]);
  }

  #resolver(name: string): Resolver {
    const { address, port } = this.#socket.address();
    const resolver = new Resolver({ timeout: this.silent.has(name) ? 1_000 : 10_000, tries: 1 });
    resolver.setServers([`${address}:${port}`]);
    return resolver;
  }
}

/** Encodes a record for the queried name, with class IN and a TTL of 0. */
function answer(type: number, data: Buffer): Buffer {
  const fixed = Buffer.from([0xc0, HEADER_BYTES, 0, type, 0, 1, 0, 0, 0, 0, 0, data.length]);
  return Buffer.concat([fixed, data]);
}

function srvAnswer({ priority, weight, port, name }: SrvRecord): Buffer {
  const numbers = Buffer.alloc(6);
  [priority, weight, port].forEach((value, i) => void numbers.writeUInt16BE(value, 2 * i));
  const labels = name.split('.').map((label) => Buffer.concat([Buffer.of(label.length), Buffer.from(label)]));
  return answer(TYPE_SRV, Buffer.concat([numbers, ...labels, Buffer.of(0)]));
}
