import { join } from 'node:path';
import { addRecipes, startHaproxy } from '../../support/lab/balancer-pair.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild, NPM_PACKAGE } from '../../support/lab/install.ts';
import type { Shell } from '../../support/lab/shell.ts';

const MAX_WAIT_MS = 90_000;

/** Resolves to the time at which HAProxy on `host` first answers at `ip`. Gives up after about a minute. */
export async function firstAnswerAt(gateway: Shell, ip: string, host: Host): Promise<number> {
  const poll = `[ "$(curl -s -m 0.1 ${ip})" = ${host.name} ] && date +%s%3N && exit; sleep 0.03`;
  return Number(await gateway.succeedAsync(`for n in $(seq 1000); do ${poll}; done; exit 1`));
}

/** Two lab hosts with HAProxy and a virtual IP, which form a cluster of their own. */
export class LabPair {
  readonly ip: string;
  readonly owner: Host;
  readonly standby: Host;

  constructor(ip: string, owner: Host, standby: Host) {
    this.ip = ip;
    this.owner = owner;
    this.standby = standby;
  }

  get hosts(): readonly Host[] {
    return [this.owner, this.standby];
  }

  /** @param checkout the built checkout whose program and recipes the hosts get */
  async start(checkout: string): Promise<void> {
    for (const host of this.hosts) {
      installBuild(host);
      install(host, checkout);
      host.succeed(startHaproxy(this.hosts));
    }
    await this.owner.succeedAsync('reeve init -tag role=web');
    await this.admit(this.standby, '-tag role=web');
    for (const host of this.hosts) await host.succeedAsync(addRecipes(this.ip));
  }

  async admit(host: Host, flags = ''): Promise<void> {
    await host.succeedAsync(`reeve join ${flags} ${this.owner.succeed('reeve token -q').trim()}`);
  }

  /** Waits until both hosts are candidates, and `owner` has the address. */
  async reset(): Promise<void> {
    const isReady = `reeve duty -json | jq -e '.duties[0] | (.offered | length) == 2 and .state == "owned"'`;
    const move = `sleep 1; ${isReady} && reeve duty move address ${this.owner.name}`;
    await this.standby.until('the pair is ready', () => this.standby.run(move).code === 0, MAX_WAIT_MS);
  }

  /** The CPU time of the owner's service, including its child processes. */
  cpuSeconds(): number {
    return Number(this.owner.succeed('systemctl show --value --property=CPUUsageNSec reeve')) / 1e9;
  }

  /** How often the kernels have added or removed the address while `action` ran. */
  async changesDuring(action: () => Promise<unknown>): Promise<number> {
    const monitor =
      'systemd-run -q --unit=monitor -p StandardOutput=truncate:/run/changes ip -o monitor address';
    for (const host of this.hosts) host.succeed(monitor);
    await action();
    const changes = (host: Host): string[] =>
      host
        .succeed('systemctl stop monitor; cat /run/changes')
        .split('\n')
        .filter((line) => line.includes(` ${this.ip}/`));
    // `verify` replaces the owner's address, which also causes a notification.
    return (
      changes(this.owner).filter((line) => line.startsWith('Deleted')).length + changes(this.standby).length
    );
  }

  /** Replaces the program on one host, and restarts its agent as a package upgrade does. */
  async upgrade(host: Host, checkout: string): Promise<void> {
    install(host, checkout);
    await host.succeedAsync('reeve restart');
  }

  /** The problems of the duty that either host reports. */
  problems(): string[] {
    const list = `reeve duty -json | jq -r '.duties[].problems[].text'`;
    return this.hosts.flatMap((host) => host.succeed(list).split('\n')).filter((line) => line !== '');
  }
}

function install(host: Host, checkout: string): void {
  host.succeed(`rm -r ${NPM_PACKAGE}`);
  for (const name of ['dist', 'handlers-examples', 'package.json'])
    host.copy(join(checkout, name), NPM_PACKAGE);
}
