/** Chooses a trial agent's name and addresses, and creates its folder. */
import {
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { freeAddress, nodeName, PORTS } from '../lib/addresses.ts';
import { ROOT } from '../lib/project.ts';
import { RUN, type RunningAgent } from './running.ts';

const NAMES = ['one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine', 'ten'];
const HANDLER = join(RUN, 'handler.sh');

type Addresses = Readonly<Record<'bind' | 'rpc_addr' | 'rpc_socket' | 'http_addr' | 'dns_addr', string>>;

export interface Settings extends Addresses {
  readonly node_name: string;
}

/** The configuration keys that the user's flags, files and variables set. */
export type GivenKeys = {
  readonly [Key in keyof Settings | 'state_dir' | 'dns_domain']?: string | undefined;
};

/** An agent's settings, and the paths of its files. */
export interface Trial extends Readonly<Record<'folder' | 'file' | 'conf' | 'events' | 'handler', string>> {
  readonly settings: Settings;
  readonly rendered: readonly string[];
}

const folderOf = (name: string): string => join(RUN, name.replace(/^\.|[^A-Za-z0-9._-]/g, '_'));

/** With a permanent directory, a new agent would rejoin the members of an earlier trial, and keep its maintenance mode. */
function temporaryStateDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'reeve-start-'));
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/**
 * Returns the path at which commands look for this user's agent (`socketCandidates`). They would not find a socket in the
 * temporary directory, and without /proc the TCP port grants them fewer rights.
 */
function socketPath(rpcAddress: string, stateDir: string | undefined): string {
  if (stateDir) return resolve(ROOT, stateDir, 'rpc.sock');
  const uid = process.getuid?.();
  const namespace = statSync('/proc/self/ns/net', { throwIfNoEntry: false })?.ino;
  const name = `reeve-${rpcAddress.replace(/[^\w.]/g, '-')}${namespace ? `-${namespace}` : ''}.sock`;
  const directory = join(uid === 0 ? '/run' : '/tmp', `reeve-${uid}`);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  if (lstatSync(directory).uid === uid) return join(directory, name);
  throw new Error(
    `${directory} belongs to another user, so no agent was started. Remove it, or set -rpc-socket.`,
  );
}

async function addressesFor(given: GivenKeys): Promise<Addresses> {
  const bind = given.bind ?? (await freeAddress('127.0.0.1', PORTS.gossip));
  if (bind === 'none') {
    throw new Error(`No port near ${PORTS.gossip} is free, so no agent was started. Choose one with -bind.`);
  }
  const rpc = given.rpc_addr ?? (await freeAddress(bind, PORTS.rpc));
  return {
    bind,
    rpc_addr: rpc,
    rpc_socket: given.rpc_socket ?? socketPath(rpc === 'none' ? bind : rpc, given.state_dir),
    http_addr: given.http_addr ?? (await freeAddress(bind, PORTS.http)),
    dns_addr: given.dns_addr ?? (await freeAddress(bind, PORTS.dns)),
  };
}

/** Unlike the recipes, this renderer has no guards. In a cluster of two, they would take any failure for a partition. */
function renderer(template: string, target: string, fields: Readonly<Record<string, string>>): object {
  return {
    template: join(import.meta.dirname, template),
    target,
    fields: { addr: 'ip', ...fields },
    guards: { require_quorum: '0%' },
    wait: { min: '200ms', max: '1s' },
  };
}

/**
 * Writes the default settings of a new agent, and returns them with the paths of its files.
 * @param running the agents of this checkout
 */
export async function prepare(given: GivenKeys, running: readonly RunningAgent[]): Promise<Trial> {
  const addresses = await addressesFor(given);
  const ownerOf = (name: string): RunningAgent | undefined =>
    running.find(({ folder }) => folder === folderOf(name));
  const numbered = given.bind === undefined ? NAMES.find((name) => !ownerOf(name)) : undefined;
  const name = given.node_name ?? numbered ?? nodeName(addresses.bind);
  const owner = ownerOf(name);
  if (owner !== undefined) {
    throw new Error(
      `Agent ${name} is already running (PID ${owner.pid}), so no agent was started. Stop it, or choose another -node and -bind.`,
    );
  }
  const folder = folderOf(name);
  const file = join(folder, 'agent.json');
  const conf = join(folder, 'conf');
  const events = join(folder, 'events.log');
  const hosts = join(folder, 'hosts');
  const haproxy = join(folder, 'haproxy.cfg');
  const settings = {
    node_name: name,
    ...addresses,
    profile: 'local',
    log_level: 'WARN',
    state_dir: temporaryStateDirectory(),
    event_handlers: ['.run/handler.sh >> "$EVENTS_FILE" 2>&1'],
    renderers: {
      hosts: renderer('hosts.liquid', hosts, { name: 'hostname' }),
      haproxy: renderer('haproxy.liquid', haproxy, { name: 'name', 'tags.port?': 'port' }),
    },
  };
  mkdirSync(conf, { recursive: true });
  if (!existsSync(HANDLER)) copyFileSync(join(import.meta.dirname, 'handler.sh'), HANDLER);
  writeFileSync(file, `${JSON.stringify(settings, null, 2)}\n`);
  writeFileSync(events, '');
  writeFileSync(hosts, '127.0.0.1\tlocalhost\n');
  writeFileSync(haproxy, 'backend web\n');
  return { folder, settings, file, conf, events, handler: HANDLER, rendered: [hosts, haproxy] };
}
