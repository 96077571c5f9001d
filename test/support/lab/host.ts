import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { until } from '../until.ts';
import { type CommandOutput, ENVIRONMENT, Shell } from './shell.ts';

const MAX_WAIT_MS = 90_000;
const MAX_CONSOLE_CHARACTERS = 4_000;
const POLL_MS = 200;

/** The parts of the lab that a host uses. */
export interface Rack {
  readonly gateway: Shell;
  /** The arguments of `nsenter` that enter the gateway's namespaces. */
  readonly enter: readonly string[];
  readonly cgroup: string;
  readonly image: string;
}

/** A host whose PID 1 is systemd. Scripts run as root, and work even while the network is down. */
export class Host {
  readonly name: string;
  /** The address of eth1, in a lab with a private network. */
  readonly privateAddress: string;
  /** A user who may use sudo without a password. Scripts start in /home/admin. */
  readonly admin: Shell;
  readonly #root: Shell;
  readonly #rack: Rack;
  readonly #mac: string;
  #address = '';
  #plugged = true;
  #machine: ChildProcess | undefined;
  #console = '';

  constructor(rack: Rack, name: string, number: number) {
    this.#root = new Shell(name, () => [...enterHost(rack, name), 'env', 'HOME=/root']);
    this.name = name;
    this.privateAddress = `192.168.50.${number}`;
    this.#rack = rack;
    this.#mac = `02:00:00:00:00:${number.toString(16).padStart(2, '0')}`;
    this.admin = new Shell(`admin@${name}`, () => [
      ...enterHost(rack, name),
      ...becomeUser('admin'),
      'env',
      '--chdir=/home/admin',
    ]);
    this.#reserve(`10.0.0.${number}`);
  }

  /** The address that DHCP assigns to eth0. */
  get address(): string {
    return this.#address;
  }

  run(script: string): CommandOutput {
    return this.#root.run(script);
  }

  succeed(script: string): string {
    return this.#root.succeed(script);
  }

  succeedAsync(script: string): Promise<string> {
    return this.#root.succeedAsync(script);
  }

  /** Returns the prefix that runs a command as root on this host. The prefix is valid until the next boot. */
  commandPrefix(): readonly string[] {
    return [
      'nsenter',
      ...enterHost(this.#rack, this.name),
      'env',
      '-i',
      `PATH=${ENVIRONMENT.PATH}`,
      'HOME=/root',
    ];
  }

  /** Runs scripts as an existing user of the host. */
  as(user: string): Shell {
    return new Shell(`${user}@${this.name}`, () => [
      ...enterHost(this.#rack, this.name),
      ...becomeUser(user),
    ]);
  }

  /** Copies a file or folder of this machine into `folder` on the host. */
  copy(path: string, folder: string): void {
    this.succeed(`mkdir -p '${folder}'`);
    // tar exits with 1 if a folder changes meanwhile, as `dist/bin` does when another test's agent saves its code cache.
    const pack = '{ tar -c -C "$1" "$2" || [ $? = 1 ]; }';
    const script = `${pack} | { to=$3; shift 3; nsenter "$@" tar -x --no-same-owner -C "$to"; }`;
    const words = [dirname(path), basename(path), folder, ...enterHost(this.#rack, this.name)];
    execFileSync('bash', ['-o', 'pipefail', '-c', script, 'bash', ...words], {
      env: ENVIRONMENT,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
  }

  /** Waits until `holds` is true. The error includes the end of the host's journal. */
  async until(what: string, holds: () => boolean, limitMs = 30_000): Promise<void> {
    const context = () => (this.#init() === undefined ? this.#console : this.run('journalctl -n 60').text);
    await until(`${this.name}: ${what}`, holds, { limitMs, pollMs: POLL_MS, failFast: true, context });
  }

  /** Resolves when the host has booted. If its cable is unplugged, units that wait for the network may not have started. */
  async powerOn(): Promise<void> {
    if (this.#isOn()) throw new Error(`${this.name} is already on`);
    const script = [join(import.meta.dirname, 'machine.sh'), this.name, this.#mac, this.#rack.image];
    const machine = spawn('nsenter', [...this.#rack.enter, 'bash', ...script, this.privateAddress], {
      env: ENVIRONMENT,
      detached: true,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    machine.stderr.on('data', (bytes) => {
      this.#console = `${this.#console}${bytes}`.slice(-MAX_CONSOLE_CHARACTERS);
    });
    this.#machine = machine;
    await this.#booted(undefined);
  }

  /** Reboots gracefully, and resolves like `powerOn`. */
  async reboot(): Promise<void> {
    const before = this.#init();
    // The shutdown may kill this command before it exits.
    this.run('systemctl reboot');
    await this.#booted(before);
  }

  /** Shuts down gracefully, and resolves when the host is off. */
  async powerOff(): Promise<void> {
    // The shutdown may kill this command before it exits.
    this.run('systemctl poweroff');
    await this.until('the shutdown', () => !this.#isOn(), MAX_WAIT_MS);
  }

  /** Stops every process at once. The disk keeps all writes, even those that were not synced. */
  async cutPower(): Promise<void> {
    const isOff = (): boolean => {
      if (!this.#isOn()) return true;
      // A host that loses power sends no TCP resets.
      this.#rack.gateway.run(`ip link set ${this.name} down; ip link set ${this.name}-p down`);
      const init = this.#init();
      if (init !== undefined) process.kill(init, 'SIGKILL');
      return false;
    };
    await this.until('the power cut', isOff, MAX_WAIT_MS);
  }

  /** Plugs or unplugs the cable of eth0. The state lasts across reboots and power cuts. */
  link(state: 'up' | 'down'): void {
    this.#plugged = state === 'up';
    this.#rack.gateway.succeed(`${this.#plugged ? 'rm -f' : 'touch'} /run/lab/${this.name}.unplugged`);
    // The interface does not exist while the host is off.
    this.#rack.gateway.run(`ip link set ${this.name} ${state}`);
  }

  /** Changes the DHCP reservation to another address in 10.0.0.0/24. A connected host requests a new lease immediately. */
  async changeAddress(address: string): Promise<void> {
    this.#reserve(address);
    if (!this.#isOn() || !this.#plugged) return;
    // A renewal is not enough: the client misses the server's refusal, which is a broadcast.
    this.succeed('networkctl reconfigure eth0');
    await this.until(`the address ${address}`, () => this.#hasAddress(), MAX_WAIT_MS);
  }

  #reserve(address: string): void {
    this.#address = address;
    this.#rack.gateway.succeed(`echo ${this.#mac},${address} >/run/lab/dhcp/${this.name}
      kill -HUP "$(cat /run/lab/dnsmasq.pid)"`);
  }

  #booted(previousInit: number | undefined): Promise<void> {
    const isUp = (): boolean => {
      if (!this.#isOn()) throw new Error(`${this.name} did not boot: ${this.#console}`);
      const init = this.#init();
      if (init === undefined || init === previousInit) return false;
      if (!this.#plugged) return this.run('systemctl is-active basic.target').code === 0;
      return /^(running|degraded)$/m.test(this.run('systemctl is-system-running').text) && this.#hasAddress();
    };
    return this.until('the boot', isUp, MAX_WAIT_MS);
  }

  #hasAddress(): boolean {
    return this.run('ip -4 address show eth0').text.includes(` ${this.#address}/`);
  }

  #isOn(): boolean {
    return this.#machine?.exitCode === null && this.#machine.signalCode === null;
  }

  #init(): number | undefined {
    return initOf(this.#rack, this.name);
  }
}

/** Returns the PID of a host's systemd on this machine. systemd enters init.scope only after the root file system is switched. */
function initOf(rack: Rack, name: string): number | undefined {
  const pids = readIfPresent(join(rack.cgroup, name, 'payload/init.scope/cgroup.procs')).match(/\d+/g) ?? [];
  const init = pids.find((pid) => /^NSpid:.*\s1$/m.test(readIfPresent(`/proc/${pid}/status`)));
  return init === undefined ? undefined : Number(init);
}

function readIfPresent(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/**
 * A shell waits for the command, because `nsenter` stops itself when its child is stopped. A shutdown briefly stops
 * every process of the host. Nothing would resume `nsenter`, and its unreaped child would block the shutdown forever.
 */
function enterHost(rack: Rack, name: string): string[] {
  const init = initOf(rack, name);
  if (init === undefined) throw new Error(`${name} is off`);
  return ['--all', '--no-fork', `--target=${init}`, 'sh', '-c', '"$@"; exit $?', 'sh'];
}

/** `runuser` would stop itself during a shutdown, like `nsenter`. */
function becomeUser(user: string): string[] {
  const setpriv = 'setpriv --reuid="$0" --regid="$(id -g "$0")" --init-groups --reset-env';
  return ['sh', '-c', `exec ${setpriv} env PATH="$PATH" LANG="$LANG" "$@"`, user];
}
