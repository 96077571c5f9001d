import type { Server, Socket } from 'node:net';
import { resolve } from 'node:path';
import { hostPort, ipBytes, ipText } from '../../../base/address.ts';
import { Counters } from '../../../base/counters.ts';
import type { Millis } from '../../../base/machine.ts';
import type { TraceLevel } from '../../../base/trace.ts';
import { tryOr } from '../../../base/try-or.ts';
import {
  ConnectionLimiter,
  type DropReason,
  isOurs,
  type LimitedClient,
} from '../../../system/clients/connection-limit.ts';
import { peerUser } from '../../../system/clients/socket-owner.ts';
import { within } from '../../../system/timers.ts';
import type { RpcBackend } from '../backend.ts';
import { addressText, type CommandName, type OthersMay, type RpcAddress } from '../protocol.ts';
import { type Fields, textField } from '../wire/fields.ts';
import { openListener } from './listener.ts';
import { howToAllow, isOpenToAll, type RefusedRequest, SENT_KINDS } from './permissions.ts';
import { Session } from './session.ts';
import { UnprivilegedThrottle } from './throttle.ts';

/**
 * The maximum number of concurrent connections. TCP and unix sockets are counted separately. The limit is far higher
 * than tools need, and still leaves enough file descriptors for gossip.
 */
export const MAX_CLIENTS = 512;

const HANDSHAKE_TIMEOUT_MS = 30_000;

/** How long a restart waits for the replies to running requests. The node still answers its peers meanwhile. */
const MAX_RETIRE_MS = 500;

export interface RpcServerOptions {
  readonly backend: RpcBackend;
  /** Where to listen; port 0 lets the system choose. */
  readonly listeners: readonly RpcAddress[];
  /**
   * The key that TCP clients must present. Absent or empty if no key is required. Unix sockets rely on file
   * permissions.
   */
  readonly authKey?: string;
  /** What other local users and remote hosts may do over TCP without a key. Defaults to `use`. */
  readonly others?: OthersMay;
  /** True if a flag sets `others`. A refusal then names the flag instead of the configuration key. */
  readonly hasOthersFlag?: boolean;
  readonly onRefused?: ((request: RefusedRequest) => void) | undefined;
  /** Looks up the uid at the other end of a connection; undefined if the uid cannot be determined. */
  readonly userOf?: (socket: Socket) => Promise<number | undefined>;
  /** Writes a log line. `text` starts with Serf's component prefix (`agent.ipc: …`). Must not throw. */
  readonly log: (level: TraceLevel, text: string) => void;
  /** Called for each accepted client and each command, with Serf's metric name. */
  readonly onMeasured?: ((name: 'agent.ipc.accept' | 'agent.ipc.command') => void) | undefined;
  readonly handshakeTimeoutMs?: number;
  readonly maxClients?: number;
  readonly maxUnreadBytes?: number;
  /** A monotonic clock, in milliseconds. */
  readonly now?: () => Millis;
}

interface Client extends LimitedClient {
  readonly session: Session;
  readonly name: string;
  readonly served: Promise<void>;
}

/** Serves the RPC protocol on any number of TCP and unix sockets. */
export class RpcServer {
  readonly #options: RpcServerOptions;
  readonly #servers: Server[] = [];
  /** Listeners that are still being opened. */
  readonly #opening = new Set<Promise<void>>();
  readonly #addresses: RpcAddress[] = [];
  /** TCP and unix sockets have separate limits, so that TCP clients cannot lock out the agent's user. */
  readonly #remote: ConnectionLimiter<Client>;
  readonly #local: ConnectionLimiter<Client>;
  readonly #now: () => Millis;
  #accepted = 0;
  readonly #counters = new Counters();
  readonly #throttle = new UnprivilegedThrottle();
  #closing = false;
  #isRetired = false;

  /**
   * Listens on all the given addresses. If any address fails, the server listens on none of them and throws a
   * CodedError. The code is `ERR_RPC_IN_USE` if another process uses the address, or `ERR_RPC_LISTEN` if the address is
   * unusable.
   */
  static async listen(options: RpcServerOptions): Promise<RpcServer> {
    const server = new RpcServer(options);
    try {
      for (const address of options.listeners) await server.open(address);
    } catch (error) {
      await server.close();
      throw error;
    }
    return server;
  }

  private constructor(options: RpcServerOptions) {
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
    const limiter = (): ConnectionLimiter<Client> =>
      new ConnectionLimiter(this.#limit, (client, why) => this.#drop(client, why), options.maxUnreadBytes);
    this.#remote = limiter();
    this.#local = limiter();
  }

  /** The bound addresses in the requested order, with the ports that the system chose. */
  get addresses(): readonly RpcAddress[] {
    return this.#addresses;
  }

  /** The absolute socket path, for clients in another working directory. */
  get #socketPath(): string | undefined {
    const socket = this.#addresses.find((address) => 'path' in address);
    return socket === undefined ? undefined : resolve(socket.path);
  }

  get clients(): number {
    return this.#remote.size + this.#local.size;
  }

  /**
   * Counters keyed by reason. The counters cover the clients that were refused, the records that were dropped
   * for slow clients, and the requests that were unreadable.
   */
  get counters(): ReadonlyMap<string, number> {
    return this.#counters.values;
  }

  /**
   * Stops listening, removes socket files and closes the connections. May be called more than once. If a client is
   * waiting for the result of a restart, its connection stays open until `close` is called again later.
   */
  async close({ isRestart = false } = {}): Promise<void> {
    this.#closing = true;
    if (this.#opening.size > 0) await Promise.allSettled(this.#opening);
    if (this.#isRetired) return;
    const closed = this.#servers.splice(0).map((server) => new Promise((resolve) => server.close(resolve)));
    const all = [...this.#remote, ...this.#local];
    const clients = all.filter(({ session }) => !session.isAwaitingRestart);
    for (const { session } of clients) {
      if (isRestart) session.abandon();
      else session.close();
    }
    // A listener frees its address at once, but reports that it is closed only after its last connection has ended.
    await Promise.all([
      ...(clients.length === all.length ? closed : []),
      ...clients.map(({ served }) => served),
    ]);
  }

  /**
   * Stops serving for a restart, but keeps listening, so that clients can distinguish the restart from a stopped agent.
   * `close` has no effect until `releaseAddresses` has been called.
   */
  async retire(): Promise<void> {
    this.#isRetired = true;
    const clients = [...this.#remote, ...this.#local].filter(({ session }) => !session.isAwaitingRestart);
    await Promise.all(
      clients.map(async ({ session }) => {
        const retired = session.retire().then(() => true);
        if (!(await within(MAX_RETIRE_MS, retired))) session.close();
      }),
    );
  }

  /** Frees the addresses of a retired server for the next agent process. */
  releaseAddresses(): void {
    this.#isRetired = false;
    for (const server of this.#servers.splice(0)) server.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Starts listening on an additional address. Throws the same errors as `listen`. */
  async open(address: RpcAddress): Promise<void> {
    if (this.#closing) return;
    const opening = this.#listen(address);
    this.#opening.add(opening);
    try {
      await opening;
    } finally {
      this.#opening.delete(opening);
    }
  }

  async #listen(address: RpcAddress): Promise<void> {
    const server = await openListener(address, (socket) => this.#accept(socket, address));
    server.on('error', (error) =>
      this.#options.log('ERR', `agent.ipc: Failed to accept client: ${error.message}`),
    );
    this.#servers.push(server);
    const bound = server.address();
    const isTcp = bound !== null && typeof bound === 'object' && 'host' in address;
    this.#addresses.push(isTcp ? { host: address.host, port: bound.port } : address);
  }

  #accept(socket: Socket, address: RpcAddress): void {
    this.#accepted += 1;
    this.#options.onMeasured?.('agent.ipc.accept');
    const name = clientName(socket, address, this.#accepted);
    if (this.#closing && !this.#isRetired) {
      socket.destroy();
      return;
    }
    const local = 'path' in address;
    const limiter = local ? this.#local : this.#remote;
    if (limiter.isOverloaded) {
      this.#refused(name);
      socket.destroy();
      return;
    }
    this.#options.log('DEBUG', `agent.ipc: Accepted client: ${name}`);
    let found: Promise<number | undefined> | undefined;
    const user = (): Promise<number | undefined> => {
      found ??= local ? Promise.resolve(process.getuid?.()) : (this.#options.userOf ?? peerUser)(socket);
      return found;
    };
    const { others = 'use' } = this.#options;
    const session = new Session({
      socket,
      name,
      backend: this.#options.backend,
      authKey: local ? undefined : (this.#options.authKey ?? ''),
      others,
      hasOthersFlag: this.#options.hasOthersFlag,
      // A client is trusted if it uses the unix socket, presented the key, or runs as root or the agent's user.
      isTrusted: async () => local || Boolean(this.#options.authKey) || isOurs(await user()),
      turns: this.#throttle,
      socketPath: this.#socketPath,
      log: this.#options.log,
      now: this.#now,
      handshakeTimeoutMs: this.#options.handshakeTimeoutMs ?? HANDSHAKE_TIMEOUT_MS,
      onCommand: () => {
        limiter.dropSlowClients();
        this.#options.onMeasured?.('agent.ipc.command');
      },
      onRefused: async (command, body) => this.#reportRefusal(command, body, senderText(await user(), name)),
      onDropped: (what) => this.#counters.add(`drop:rpc-${what}`),
    });
    const client: Client = {
      session,
      socket,
      name,
      user,
      served: new Promise((resolve) => {
        socket.once('close', () => {
          limiter.delete(client);
          resolve();
        });
      }),
      get idleSince() {
        return session.idleSince;
      },
    };
    if (this.#isRetired) void session.retire();
    // A client's user is known only while it is connected, and some clients disconnect right after they have sent an event.
    // They do wait for the reply to the handshake.
    const needsUser = !local && !this.#options.authKey && !isOpenToAll('event', others);
    void (needsUser ? user().then(() => session.run()) : session.run());
    limiter.add(client);
  }

  #reportRefusal(command: CommandName, body: Fields, sender: string): void {
    const kind = SENT_KINDS[command];
    if (kind === undefined) return;
    const { onRefused, hasOthersFlag } = this.#options;
    const name = tryOr(() => textField(body, 'Name'), '');
    onRefused?.({ kind, name, sender, howToAllow: howToAllow(command, hasOthersFlag) });
  }

  get #limit(): number {
    return this.#options.maxClients ?? MAX_CLIENTS;
  }

  #drop(client: Client, reason: DropReason): void {
    if (reason === 'newest') this.#refused(client.name);
    else if (reason === 'unread') {
      this.#counters.add('drop:rpc-unread');
      const text = `agent.ipc: Closing client ${client.name}: the total unread output of all clients exceeds the limit`;
      this.#options.log('WARN', text);
    } else {
      const why = `the limit of ${this.#limit} clients is reached`;
      this.#counters.add('drop:rpc-idle-client');
      this.#options.log('WARN', `agent.ipc: Closing client ${client.name} to admit a new client: ${why}`);
    }
    client.session.drop();
  }

  #refused(name: string): void {
    this.#counters.add('drop:rpc-client-limit');
    this.#options.log(
      'WARN',
      `agent.ipc: Refusing client: ${name}: the limit of ${this.#limit} clients is reached, and all clients are busy`,
    );
  }
}

/** The user is unknown if the client runs on another host, or has already closed its connection. */
function senderText(uid: number | undefined, clientName: string): string {
  return uid === undefined
    ? `the client at ${clientName}, which is remote or has disconnected without waiting for a reply`
    : `user ${uid}`;
}

/** A client's name in the log: `127.0.0.1:53220`, or the path plus a number for a unix socket client. */
function clientName(socket: Socket, address: RpcAddress, number: number): string {
  const bytes = socket.remoteAddress === undefined ? undefined : ipBytes(socket.remoteAddress);
  const ip = bytes === undefined ? undefined : ipText(bytes);
  if (ip !== undefined) return hostPort({ ip, port: socket.remotePort ?? 0 });
  return `${addressText(address)}#${number}`;
}
