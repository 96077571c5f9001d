import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTcpServer, type Server } from 'node:net';

/** After a boot, the cache takes this many requests of a client within `WARM_UP_MS` of the first. */
const MAX_COLD_REQUESTS = 5;
const WARM_UP_MS = 4_000;

export interface Ports {
  readonly http: number;
  readonly agent: number;
}

/** The applications of one host. The path of a request selects the application, and its query names the client. */
export class Application {
  isStarting = false;
  isPrimary = false;
  /** The operator works on the host: checks pass, but no request may arrive. */
  isUnderRepair = false;
  readonly #sessions = new Set<ServerResponse>();
  #coldRequests: Map<string, number[]> | undefined;
  #listeners: Server[] = [];
  readonly name: string;
  readonly addresses: readonly string[];
  readonly #ports: Ports;

  constructor(name: string, addresses: readonly string[], ports: Ports) {
    [this.name, this.addresses, this.#ports] = [name, addresses, ports];
  }

  async start({ isCold = false } = {}): Promise<void> {
    this.#coldRequests = isCold ? new Map() : undefined;
    this.#listeners = this.addresses.flatMap((address) => [
      createServer((request, response) => {
        // Closing a connection with an unread body would reset it.
        request.resume().on('end', () => this.#answer(request, response));
      }).listen(this.#ports.http, address),
      createTcpServer((socket) => {
        socket.on('error', () => socket.destroy()).end(this.isStarting ? 'down\n' : 'up ready\n');
      }).listen(this.#ports.agent, address),
    ]);
    await Promise.all(this.#listeners.map((listener) => once(listener, 'listening')));
  }

  /** Leaves the sessions open and silent. New connections are refused, because dropping them would need root. */
  losePower(): void {
    for (const listener of this.#listeners.splice(0)) listener.close();
  }

  /** Waits for the connections in the accept queue, which grows on a busy machine, and which a stop would reset. */
  async finishRequests(): Promise<void> {
    for (const address of this.addresses)
      await fetch(`http://${address}:${this.#ports.http}/`, { method: 'HEAD' });
  }

  stop(): void {
    this.losePower();
    for (const session of this.#sessions) session.destroy();
    this.#sessions.clear();
  }

  #answer({ url = '' }: IncomingMessage, response: ServerResponse): void {
    const [path = '', client] = url.split('?');
    if (path === '/hang') return;
    if (path === '/abort') return void response.destroy();
    if (path === '/error') return void response.writeHead(500, { connection: 'close' }).end();
    const isRefused = client !== undefined && this.isUnderRepair;
    response.writeHead(!isRefused && this.#works(path, client ?? '') ? 200 : 503, {
      connection: 'close',
      by: this.name,
    });
    if (path === '/session') {
      this.#sessions.add(response);
      response.write('open');
    } else response.end();
  }

  #works(path: string, client: string): boolean {
    if (path === '/slow') return !this.isStarting;
    if (path === '/primary') return this.isPrimary;
    if (path === '/writer') return this.name !== 'web3';
    if (path !== '/cache' || this.#coldRequests === undefined) return true;
    const times = this.#coldRequests.get(client) ?? [];
    this.#coldRequests.set(client, times);
    return times.push(Date.now()) <= MAX_COLD_REQUESTS || Date.now() - times[0]! > WARM_UP_MS;
  }
}
