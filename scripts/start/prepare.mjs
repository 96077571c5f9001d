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
import { freeAddress, nodeName, PORTS } from '../lib/addresses.mjs';
import { ROOT } from '../lib/project.mjs';
import { RUN } from './running.mjs';

const NAMES = ['one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine', 'ten'];
const HANDLER = join(RUN, 'handler.sh');

const folderOf = (name) => join(RUN, name.replace(/^\.|[^A-Za-z0-9._-]/g, '_'));

/** With a permanent directory, a new agent would rejoin the members of an earlier trial, and keep its maintenance mode. */
function temporaryStateDirectory() {
  const directory = mkdtempSync(join(tmpdir(), 'reeve-start-'));
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/**
 * Returns the path at which commands look for this user's agent (`socketCandidates`). They would not find a socket in the
 * temporary directory, and without /proc the TCP port grants them fewer rights.
 */
function socketPath(rpcAddress, stateDir) {
  if (stateDir) return resolve(ROOT, stateDir, 'rpc.sock');
  const uid = process.getuid();
  const namespace = statSync('/proc/self/ns/net', { throwIfNoEntry: false })?.ino;
  const name = `reeve-${rpcAddress.replace(/[^\w.]/g, '-')}${namespace ? `-${namespace}` : ''}.sock`;
  const directory = join(uid === 0 ? '/run' : '/tmp', `reeve-${uid}`);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  if (lstatSync(directory).uid === uid) return join(directory, name);
  throw new Error(
    `${directory} belongs to another user, so no agent was started. Remove it, or set -rpc-socket.`,
  );
}

async function addressesFor(given) {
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
function renderer(template, target, fields) {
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
 * @param given the configuration keys that the user's flags, files and variables set
 * @param running the agents of this checkout
 */
export async function prepare(given, running) {
  const addresses = await addressesFor(given);
  const ownerOf = (name) => running.find(({ folder }) => folder === folderOf(name));
  const numbered = given.bind === undefined ? NAMES.find((name) => !ownerOf(name)) : undefined;
  const name = given.node_name ?? numbered ?? nodeName(addresses.bind);
  if (ownerOf(name)) {
    throw new Error(
      `Agent ${name} is already running (PID ${ownerOf(name).pid}), so no agent was started. Stop it, or choose another -node and -bind.`,
    );
  }
  const folder = folderOf(name);
  const [file, conf, events, hosts, haproxy] = [
    'agent.json',
    'conf',
    'events.log',
    'hosts',
    'haproxy.cfg',
  ].map((entry) => join(folder, entry));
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
