import { once } from 'node:events';
import { chmod, chown, rm } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { CodedError, messageOf } from '../../base/errors.ts';
import { VERSION } from '../../base/release.ts';
import { RELAY_SOCKETS } from '../../system/systemd/service-restart.ts';
import { holdPort } from './hold-port.ts';
import type { FromPredecessor, FromSuccessor, Handover, KeyCheck, RelayGreeting } from './messages.ts';
import { type SocketPartner, socketPartner } from './socket-partner.ts';

/** The handover contains the encryption keys. */
const PRIVATE_MODE = 0o600;

type Inheritance = RelayGreeting & { readonly handover: Handover };

/**
 * Carries an agent's state across a restart of its systemd unit, from a process outside the unit. The relay acts as the
 * successor of the old agent and then as the predecessor of the new one, and holds the gossip port in between.
 */
export class Relay {
  /** The reason that the latest new agent gave for not starting. */
  failure: string | undefined;
  isRunning = false;
  readonly #sockets: Readonly<Record<keyof typeof RELAY_SOCKETS, string>>;
  readonly #partners = new Set<SocketPartner>();
  #server: Server | undefined;
  #inheritance: Inheritance | undefined;
  #releasePort: (() => Promise<void>) | undefined;
  #isClosed = false;

  constructor(sockets: Readonly<Record<keyof typeof RELAY_SOCKETS, string>> = RELAY_SOCKETS) {
    this.#sockets = sockets;
  }

  /** True once the old agent has stopped and delivered its state. */
  get hasState(): boolean {
    return this.#inheritance !== undefined;
  }

  /** Listens for the old agent, which runs as the user `uid`. */
  async awaitOld(uid: number): Promise<void> {
    await this.#listen(this.#sockets.old, uid, async (agent) => {
      const greeting = (await agent.receive()) as RelayGreeting;
      const message = (await agent.receive()) as FromPredecessor;
      if (message.type !== 'start') return;
      this.#inheritance = { ...greeting, handover: message.handover };
      agent.send({ type: 'binding' } satisfies FromSuccessor);
      await agent.receive().finally(() => this.#holdPort());
      agent.send({ type: 'running', pid: process.pid, version: VERSION } satisfies FromSuccessor);
    });
  }

  /** Offers the state to every agent that starts, until one of them runs. */
  async awaitNew(uid: number, keyCheck: KeyCheck): Promise<void> {
    this.failure = undefined;
    this.isRunning = false;
    await this.#listen(this.#sockets.new, uid, (agent) =>
      this.#serve(agent, keyCheck).catch((error: unknown) => {
        this.failure = messageOf(error);
        this.#holdPort();
      }),
    );
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#server?.close();
    for (const partner of this.#partners) partner.close();
    await this.#freePort();
  }

  async #serve(agent: SocketPartner, keyCheck: KeyCheck): Promise<void> {
    if (this.#inheritance === undefined) return;
    const { identity: before, handover } = this.#inheritance;
    const next = async (): Promise<FromSuccessor> => {
      const message = (await agent.receive()) as FromSuccessor;
      if (message.type === 'failed') throw new CodedError('ERR_RESTART', message.error);
      return message;
    };
    const first = await next();
    if (first.type === 'validated' && first.identity !== before)
      throw new CodedError(
        'ERR_RESTART',
        `the unit changes this member from ${before} to ${first.identity}. To change the name or address, use 'systemctl restart reeve', so that the agent leaves the cluster first`,
      );
    agent.send({ type: 'start', handover, keyCheck } satisfies FromPredecessor);
    await next();
    await this.#freePort();
    agent.send({ type: 'released' } satisfies FromPredecessor);
    await next();
    this.isRunning = true;
    this.#server?.close();
  }

  async #listen(path: string, uid: number, serve: (agent: SocketPartner) => Promise<void>): Promise<void> {
    this.#server?.close();
    await rm(path, { force: true });
    this.#server = createServer(async (socket) => {
      const agent = socketPartner(socket);
      this.#partners.add(agent);
      // An old agent that cancels the restart gives the reason in its RPC reply.
      await serve(agent).catch(() => undefined);
      this.#partners.delete(agent);
      agent.close();
    });
    const mask = process.umask(0o077);
    this.#server.listen(path);
    process.umask(mask);
    await once(this.#server, 'listening');
    await chmod(path, PRIVATE_MODE);
    await chown(path, uid, -1);
  }

  #holdPort(): void {
    if (this.#inheritance !== undefined && !this.#isClosed)
      this.#releasePort ??= holdPort(this.#inheritance.bind);
  }

  async #freePort(): Promise<void> {
    const release = this.#releasePort;
    this.#releasePort = undefined;
    await release?.();
  }
}
