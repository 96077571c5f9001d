import { createSocket, type RemoteInfo } from 'node:dgram';
import { createConnection, createServer } from 'node:net';
import { seededRandom } from '../../src/base/random.ts';
import { encodeTags } from '../../src/serf/members/tags.ts';
import { type PushPullState, pushPullCodec } from '../../src/serf/messages.ts';
import {
  decodePing,
  encodeAck,
  encodeAlive,
  encodeDead,
  encodePushPull,
  MessageType,
  type PushPullNode,
} from '../../src/swim/messages/messages.ts';
import { openPacket, sealPacket, sealStream } from '../../src/wire/envelope.ts';
import { Keyring } from '../../src/wire/keyring.ts';
import { unpackMessage } from '../../src/wire/unpack.ts';
import { envelope } from '../vectors/load.ts';
import { QueryResponder, type Responses } from './fake-queries.ts';
import { answerRequest, type Topics } from './fake-requests.ts';

/** Thousands of members that take no process each: one socket that answers for all of 127.0.0.0/8 at a port of its own. */

/** Where agents gossip. */
const GOSSIP_PORT = 7946;
const SERF_VERSIONS = Uint8Array.of(1, 5, 2, 2, 5, 5);
const REEVE_VERSIONS = Uint8Array.of(1, 5, 1, 2, 5, 5, 2, 0, 0);
const random = seededRandom(1);

export interface Crowd {
  /** Joins an agent as `size` members; they stay alive until the crowd is closed. */
  join(agentIp: string, size: number): Promise<void>;
  /** Reports to the agent that a member has failed. That member stops answering. */
  fail(agentIp: string, index: number): void;
  /** Announces a member, which may be new or failed, with the tag `load`. The value must be higher than its last one. */
  setLoad(agentIp: string, index: number, load: number, tags?: Readonly<Record<string, string>>): void;
  /** Sends the agent a push/pull which shows that it has missed one event of each name, and that no member has them. */
  forget(agent: { readonly name: string; readonly ip: string }, events: readonly string[]): Promise<void>;
  close(): void;
}

/** Makes the members reeve agents. By default, they are Serf agents. */
export interface ReeveMembers {
  /** The additional tags of a member. */
  tagsOf(index: number): Readonly<Record<string, string>>;
  readonly topics: Topics;
  readonly responses: Responses;
  /** The cluster's encryption key. */
  readonly key: Uint8Array;
}

export async function openCrowd(port: number, reeve?: ReeveMembers): Promise<Crowd> {
  const sealing = envelope({ keyring: reeve && new Keyring([reeve.key], reeve.key) });
  const udp = createSocket('udp4');
  const tcp = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => undefined);
    if (reeve === undefined) socket.destroy();
    else answerRequest(socket, reeve.topics, sealing);
  });
  await new Promise<void>((resolve) => udp.bind(port, '0.0.0.0', resolve));
  await new Promise<void>((resolve) => tcp.listen(port, '0.0.0.0', resolve));
  const failed = new Set<string>();
  const loads = new Map<number, number>();
  const responder = reeve && new QueryResponder(reeve.responses);
  let nodes: readonly PushPullNode[] = [];
  let names: readonly string[] = [];
  let eventLTime = 1;
  const send = (message: Uint8Array, toPort: number, toIp: string): void =>
    udp.send(sealPacket(message, sealing, { crc: false }, random), toPort, toIp);
  const answer = (message: Uint8Array, to: RemoteInfo): void => {
    if (message[0] === MessageType.user)
      void responder?.answer(message.subarray(1), names, (reply) =>
        send(Uint8Array.of(MessageType.user, ...reply), to.port, to.address),
      );
    if (message[0] !== MessageType.ping) return;
    const { seqNo, node } = decodePing(message.subarray(1));
    if (failed.has(node)) return;
    send(encodeAck({ seqNo, payload: null }), to.port, to.address);
  };
  udp.on('message', (bytes, from) =>
    unpackMessage(openPacket(bytes, sealing), {
      message: (message) => answer(message, from),
      dropped: () => undefined,
    }),
  );
  return {
    join(agentIp, size) {
      nodes = Array.from({ length: size }, (_, index) => memberAt(index, port, reeve));
      names = nodes.map(({ name }) => name);
      return join(agentIp, sealStream(pushPullOf(nodes, names), sealing, random));
    },
    fail(agentIp, index) {
      const node = crowdName(index);
      failed.add(node);
      send(
        encodeDead({ incarnation: 1 + (loads.get(index) ?? 0), node, from: crowdName(0) }),
        GOSSIP_PORT,
        agentIp,
      );
    },
    setLoad(agentIp, index, load, tags) {
      const member = memberAt(index, port, reeve, { load: `${load}`, ...tags });
      loads.set(index, load);
      failed.delete(member.name);
      send(encodeAlive({ ...member, node: member.name, incarnation: 1 + load }), GOSSIP_PORT, agentIp);
    },
    forget(agent, events) {
      const forgotten = events.map((name) => ({ name, ltime: eventLTime++, ageSeconds: 0 }));
      const pushPull = pushPullOf(nodes, [...names, agent.name], { eventLTime, forgotten });
      return join(agent.ip, sealStream(pushPull, sealing, random));
    },
    close: () => {
      udp.close();
      tcp.close();
    },
  };
}

export const crowdName = (index: number): string => `host-${String(index).padStart(5, '0')}.example.net`;

function memberAt(i: number, port: number, reeve: ReeveMembers | undefined, more = {}): PushPullNode {
  const tags = new Map(Object.entries({ role: 'web', dc: `dc${i % 3}`, ...reeve?.tagsOf(i), ...more }));
  const addr = Uint8Array.of(127, 200, 1 + Math.floor(i / 250), 1 + (i % 250));
  return {
    name: crowdName(i),
    addr,
    port,
    meta: encodeTags(tags, 5),
    incarnation: 1,
    state: 0,
    vsn: reeve === undefined ? SERF_VERSIONS : REEVE_VERSIONS,
  };
}

/** Without `events`, the push/pull is a join. */
function pushPullOf(
  nodes: readonly PushPullNode[],
  names: readonly string[],
  events?: Pick<PushPullState, 'eventLTime' | 'forgotten'>,
): Uint8Array {
  const userState = pushPullCodec.encode({
    ltime: 1,
    statusLTimes: new Map(names.map((name) => [name, 1])),
    leftMembers: [],
    eventLTime: 1,
    events: [],
    queryLTime: 1,
    ...events,
  });
  return encodePushPull({ join: events === undefined, nodes, userState });
}

async function join(agentIp: string, pushPull: Uint8Array): Promise<void> {
  const socket = createConnection({ host: agentIp, port: GOSSIP_PORT });
  socket.write(pushPull);
  await new Promise((resolve, reject) => {
    socket.once('error', reject);
    // Its answer is its own state; that it comes says that ours has been read.
    socket.once('data', resolve);
  });
  socket.destroy();
}
