import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AGENT, launch } from '../../support/agents.ts';
import { ENV } from '../fleet.ts';

/** Starts the hosts for each tool that the benchmark compares. Every host has its own loopback address. */

const SSH_PORT = 2_222;

/** A command that runs `true` on every host of a fleet. */
export interface FleetCommand {
  readonly argv: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Reads from the command's output how many hosts have succeeded. */
  succeeded(stdout: string): number;
}

function start(program: string, args: readonly string[]): void {
  launch([program, ...args], { stdio: 'ignore', env: ENV });
}

const addresses = (block: string, size: number): string[] =>
  Array.from({ length: size }, (_, index) => `${block}.${index + 1}`);

/** Writes an agent's configuration with the keys that reeve and Consul share, and returns the flag that reads the file. */
function configFlag(folder: string, ip: string, seed: string, config: object): string {
  const path = join(folder, `${ip}.json`);
  const joining = ip === seed ? {} : { retry_join: [seed], retry_interval: '1s' };
  writeFileSync(path, JSON.stringify({ node_name: `n${ip.replaceAll('.', '-')}`, ...joining, ...config }));
  return `-config-file=${path}`;
}

export function startReeve(folder: string, size: number, command: readonly string[]): FleetCommand {
  const seed = '127.24.1.1';
  for (const ip of addresses('127.24.1', size)) {
    const config = {
      bind: ip,
      rpc_addr: `${ip}:7373`,
      state_dir: join(folder, ip),
      jobs: { noop: { run: 'true', signers: 'none' } },
      event_handlers: ['user:noop=true'],
    };
    start(process.execPath, [AGENT, 'run', configFlag(folder, ip, seed, config)]);
  }
  return {
    argv: [process.execPath, AGENT, ...command, `-rpc-addr=${seed}:7373`, 'noop'],
    succeeded: (stdout) => Number(/(?:^|: )(\d+) succeeded/m.exec(stdout)?.[1] ?? 0),
  };
}

/** The first agent is the only Consul server, and the command connects to that agent, which is Consul's best case. */
export function startConsul(consul: string, folder: string, size: number): FleetCommand {
  const seed = '127.24.2.1';
  for (const ip of addresses('127.24.2', size)) {
    const config = {
      bind_addr: ip,
      client_addr: ip,
      data_dir: join(folder, ip),
      disable_update_check: true,
      disable_host_node_id: true,
      disable_remote_exec: false,
      ...(ip === seed && { server: true, bootstrap: true }),
    };
    start(consul, ['agent', configFlag(folder, ip, seed, config)]);
  }
  return {
    argv: [consul, 'exec', `-http-addr=${seed}:8500`, 'true'],
    succeeded: (stdout) => stdout.match(/finished with exit code 0/g)?.length ?? 0,
  };
}

/**
 * Starts one sshd with temporary keys, which serves all hosts. Ansible gets its fastest settings: one fork per host,
 * pipelining, and SSH connections that stay open between commands. `stop` closes those connections.
 */
export function startSsh(sshd: string, ansible: string, folder: string, size: number) {
  const file = (name: string): string => join(folder, name);
  const hosts = addresses('127.24.3', size);
  for (const key of ['host', 'user'])
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file(key)]);
  copyFileSync(file('user.pub'), file('authorized_keys'));
  writeFileSync(file('known_hosts'), `* ${readFileSync(file('host.pub'), 'utf8')}`);
  const server = [
    ...[`ListenAddress 0.0.0.0:${SSH_PORT}`, `HostKey ${file('host')}`, 'PidFile none'],
    ...[`AuthorizedKeysFile ${file('authorized_keys')}`, 'StrictModes no', 'AuthenticationMethods publickey'],
    `MaxStartups ${size + 10}`,
  ];
  const client = [
    ...[`Port ${SSH_PORT}`, `IdentityFile ${file('user')}`, 'IdentitiesOnly yes'],
    ...[`UserKnownHostsFile ${file('known_hosts')}`, `ControlPath ${file('%h.sock')}`],
    ...['ControlMaster auto', 'ControlPersist 60s'],
  ];
  writeFileSync(file('sshd_config'), `${server.join('\n')}\n`);
  writeFileSync(file('ssh_config'), `${client.join('\n')}\n`);
  // sshd needs this directory for privilege separation. Normally the system's sshd service creates the directory.
  mkdirSync('/run/sshd', { recursive: true });
  start(sshd, ['-D', '-e', '-f', file('sshd_config')]);
  return {
    command: (module: string): FleetCommand => ({
      argv: [ansible, 'all', '-i', `${hosts.join()},`, `--forks=${size}`, '-m', module, '-a', 'true'],
      env: {
        ANSIBLE_HOME: file('ansible'),
        ANSIBLE_PIPELINING: 'true',
        ANSIBLE_PYTHON_INTERPRETER: '/usr/bin/python3',
        ANSIBLE_SSH_ARGS: `-F ${file('ssh_config')}`,
        LC_ALL: 'C.UTF-8',
      },
      succeeded: (stdout) => stdout.match(/\| rc=0 /g)?.length ?? 0,
    }),
    stop: (): void => {
      for (const host of hosts) spawnSync('ssh', ['-F', file('ssh_config'), '-O', 'exit', host]);
    },
  };
}
