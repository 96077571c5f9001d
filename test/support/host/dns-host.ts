import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { collect, type Finished, runProgram, track } from '../agents.ts';

/** The address of the host's network interface, on which tests run an upstream DNS server. */
export const UPSTREAM_IP = '10.9.0.1';

const FILES = {
  passwd: 'root:x:0:0::/:\nnobody:x:65534:65534::/:\nunbound:x:901:901::/:\nsystemd-resolve:x:902:902::/:\n',
  group: 'root:x:0:\nnogroup:x:65534:\n',
  hosts: '127.0.0.1 localhost\n',
  'nsswitch.conf': 'hosts: files dns\n',
};

/** The last lines describe the interface in the way that systemd-networkd does after it has received a DHCP lease. */
const SETUP = `ip link set lo up
ip link add eth0 index 50 type veth peer name peer0
ip addr add ${UPSTREAM_IP}/24 dev eth0; ip link set eth0 up; ip link set peer0 up
cp -a /etc/ld.so.cache "$1"
mount --bind "$1" /etc
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/systemd/netif/links
printf 'ADMIN_STATE=configured\\nOPER_STATE=routable\\nDNS=${UPSTREAM_IP}\\n' > /run/systemd/netif/links/50
echo ready; exec cat`;

/** A host with its own network, `/etc` and `/run`, so that resolvers can use port 53 and their default paths. */
export class DnsHost {
  /** The command prefix that runs a program on this host. */
  readonly enter: readonly string[];
  readonly #etc: string;

  /** The host exists until `stopAll` is called. */
  static async open(folder: string): Promise<DnsHost> {
    const etc = join(folder, 'etc');
    mkdirSync(etc);
    chmodSync(etc, 0o755);
    for (const [name, text] of Object.entries(FILES)) writeFileSync(join(etc, name), text);
    const holder = spawn('unshare', ['--net', '--mount', 'sh', '-ec', SETUP, 'sh', etc]);
    track(holder);
    const output = collect(holder);
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'close')]);
    if (!output().includes('ready')) throw new Error(`cannot create the namespaces: ${output()}`);
    return new DnsHost(etc, holder);
  }

  private constructor(etc: string, holder: ChildProcess) {
    this.#etc = etc;
    this.enter = ['nsenter', `--target=${holder.pid}`, '--net', '--mount', '--'];
  }

  /** Writes a file below the host's `/etc`, and returns its path on the host. */
  write(name: string, text: string): string {
    mkdirSync(dirname(join(this.#etc, name)), { recursive: true });
    writeFileSync(join(this.#etc, name), text);
    return join('/etc', name);
  }

  has(name: string): boolean {
    return existsSync(join(this.#etc, name));
  }

  run(...command: readonly string[]): Promise<Finished> {
    return runProgram([...this.enter, ...command]);
  }

  /** Starts a daemon, and returns a function that stops the daemon. Its errors appear in the test's output. */
  start(...command: readonly string[]): () => Promise<void> {
    const [program = '', ...args] = [...this.enter, ...command];
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    track(child);
    const output = collect(child);
    const closed = once(child, 'close').then(([code]) => {
      if (code !== null) process.stderr.write(`${command[0]} exited with status ${code}:\n${output()}`);
    });
    return () => {
      child.kill('SIGKILL');
      return closed;
    };
  }

  /** The distinct addresses that glibc returns for a name, sorted. `ahosts` uses getaddrinfo, and `hosts` uses gethostbyname2. */
  async getent(database: 'hosts' | 'ahosts', name: string): Promise<readonly string[]> {
    const { stdout } = await this.run('getent', database, name);
    return [...new Set(stdout.match(/^\S+/gm))].sort();
  }
}
