import { createWriteStream, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import type { StreamedEvent } from '../../../src/servers/rpc/protocol.ts';
import { type Agent, connect, sleep, startAgent } from '../../bench/fleet.ts';
import { until } from '../../support/until.ts';

/** The hosts of a cluster whose agents come and go, and what is true of each at any time. */

/** Whose agent a host runs: `reeve`, or the label of a Serf release. */
export interface Maker {
  readonly label: string;
  /** Absent for ours. */
  readonly serf?: string;
}

/** One life of an agent, from its start to its end. Times are those of `performance.now()`. */
export interface Session {
  readonly host: Host;
  readonly agent: Agent;
  readonly startedAt: number;
  /** When the life before this one ended. */
  readonly awaySince: number;
  /** Opened once the agent answers. */
  client?: RpcClient;
  /** When it first saw somebody else alive. */
  settledAt: number;
  /** When its end was asked for; nobody has to call it alive from here on. */
  endedAt: number;
  /** When it was last asked to join somebody: events under way may pass it by then, as with Serf. */
  joinedAt: number;
}

/** A place for an agent: it always has the same name and address. */
export interface Host {
  readonly name: string;
  readonly ip: string;
  readonly maker: Maker;
  /** The running agent, or the last one. */
  session?: Session;
  /** Value of its tag `n`, and since when. */
  tag: { value: string; since: number };
  /** When it will be started again. */
  backAt: number;
}

export interface Listener {
  event(by: Session, event: StreamedEvent): void;
  line(by: Session, line: string): void;
  /** An agent ended that nobody had asked to. */
  died(session: Session): void;
}

const START_LIMIT_MS = 90_000;

/** True while nobody has asked the agent of this session to end. */
export function isRunning(session: Session | undefined): session is Session {
  return session !== undefined && session.endedAt === Number.POSITIVE_INFINITY;
}

export class Site {
  readonly hosts: readonly Host[];
  readonly #folder: string;
  readonly #listener: Listener;
  /** Keys of the gossip, the one in use first. A host that starts gets them as they are. Empty: plain text. */
  keys: readonly string[];

  constructor(
    makers: readonly Maker[],
    nodes: number,
    keys: readonly string[],
    folder: string,
    listener: Listener,
  ) {
    this.hosts = Array.from({ length: nodes }, (_, index) => {
      const maker = makers[index % makers.length] as Maker;
      const name = `${maker.label}-${Math.floor(index / makers.length) + 1}`;
      const tag = { value: '0', since: 0 };
      return { name, ip: `127.31.0.${index + 1}`, maker, tag, backAt: 0 };
    });
    this.keys = keys;
    this.#folder = folder;
    this.#listener = listener;
  }

  /** Sessions that run and have found the others at least `forMs` ago. */
  settled(forMs = 0): Session[] {
    const now = performance.now();
    return this.hosts.flatMap(({ session }) =>
      isRunning(session) && session.settledAt + forMs <= now ? [session] : [],
    );
  }

  /** Starts the host's agent, which looks for `seeds`, and resolves when it has found somebody. */
  async start(host: Host, seeds: readonly Host[]): Promise<void> {
    const base = join(this.#folder, host.name);
    // Some disks are lost with the process.
    if (Math.random() < 0.3) rmSync(`${base}.snapshot`, { force: true });
    if (this.keys.length > 0) writeFileSync(`${base}.keys`, JSON.stringify(this.keys), { mode: 0o600 });
    const flags = [
      ...(this.keys.length > 0 ? [`-keyring-file=${base}.keys`] : []),
      `-snapshot=${base}.snapshot`,
      '-rejoin',
      '-tag=n=0',
      '-event-handler=query:churn=cat > /dev/null; echo here',
      ...seeds.map(({ ip }) => `-retry-join=${ip}`),
      '-retry-interval=5s',
    ];
    const { serf } = host.maker;
    const kind = serf === undefined ? 'reeve' : 'serf';
    const agent = startAgent(kind, host.name, host.ip, flags, [], { serf, ownSession: true });
    const now = performance.now();
    const never = Number.POSITIVE_INFINITY;
    const session: Session = {
      host,
      agent,
      startedAt: now,
      awaySince: host.session?.endedAt ?? now,
      settledAt: never,
      endedAt: never,
      joinedAt: now,
    };
    host.session = session;
    host.tag = { value: '0', since: now };
    this.#read(session, base);
    agent.process.once('exit', () => {
      if (!isRunning(session)) return;
      session.endedAt = performance.now();
      this.#listener.died(session);
    });
    await until(`${host.name} to answer`, () => this.#watch(session), {
      limitMs: START_LIMIT_MS,
      pollMs: 100,
    });
    if (seeds.length > 0)
      await until(`${host.name} to find others`, () => seesOthers(session), {
        limitMs: START_LIMIT_MS,
        pollMs: 100,
      });
    session.settledAt = performance.now();
  }

  /** Ends a session: by a signal, or with `leave` by its own command. Resolves when the process is gone. */
  async end(session: Session, how: 'SIGKILL' | 'SIGTERM' | 'SIGINT' | 'leave'): Promise<void> {
    session.endedAt = performance.now();
    const { process } = session.agent;
    const gone = new Promise<void>((resolve) => {
      if (process.exitCode !== null || process.signalCode !== null) resolve();
      else process.once('exit', () => resolve());
    });
    if (how === 'leave') await session.client?.leave().catch(() => undefined);
    else process.kill(how);
    await Promise.race([gone, sleep(30_000, undefined, { ref: false })]);
    process.kill('SIGKILL');
    await session.client?.close();
  }

  async #watch(session: Session): Promise<boolean> {
    const client = await connect(session.agent);
    const events = await client.stream('*');
    // Serf confirms a stream before it registers it.
    await client.members();
    session.client = client;
    void (async () => {
      for await (const event of events) this.#listener.event(session, event);
    })().catch(() => undefined);
    return true;
  }

  #read(session: Session, base: string): void {
    const file = createWriteStream(`${base}.log`, { flags: 'a' });
    for (const stream of [session.agent.process.stdout, session.agent.process.stderr]) {
      if (stream === null) continue;
      createInterface({ input: stream }).on('line', (line) => {
        file.write(`${line}\n`);
        this.#listener.line(session, line);
      });
    }
    session.agent.process.once('close', () => file.end());
  }
}

async function seesOthers(session: Session): Promise<boolean> {
  const members = (await session.client?.members()) ?? [];
  return members.filter(({ status }) => status === 'alive').length > 1;
}
