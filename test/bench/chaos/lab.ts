import { spawnSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdtempSync, readFileSync, statSync } from 'node:fs';
import { tmpdir, uptime } from 'node:os';
import { join } from 'node:path';
import { BadDisk, NO_BAD_DISK } from '../../support/bad-disk.ts';
import { type Lan, lan } from '../../support/host/lan.ts';
import { NO_NAMESPACES } from '../../support/host/network.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { sleep } from '../fleet.ts';
import { print } from '../isolated.ts';
import { drainedWithReason, unrecovered } from './checks/recovery.ts';
import { Host, type HostOptions } from './host.ts';
import { type Entry, entriesOf, type Fact, HOSTS, type Log, type Violation, viewsOf } from './log.ts';

/** Why the lab cannot run here, or undefined if it can. */
export const NO_LAB: string | undefined =
  NO_NAMESPACES ??
  NO_BAD_DISK ??
  (spawnSync('nft', ['--version']).status === 0 ? undefined : 'nft is not on the PATH');

const MAX_RECOVERY_S = 150;
/** The time for which the cluster must stay recovered. */
const STABLE_S = 3;
const POLL_MS = 250;

export type LabOptions = Pick<HostOptions, 'agent' | 'leaseS' | 'candidates'>;

/** Five agents, each in its own network namespace and on its own disk, and the log of what happens to them. */
export class Lab {
  readonly folder = mkdtempSync(join(tmpdir(), 'reeve-chaos-'));
  readonly hosts: Host[] = [];
  readonly net: Lan;
  readonly #logFile = join(this.folder, 'log.jsonl');
  readonly #entries: Entry[] = [];
  readonly #rendered = new Map<string, string>();
  #readBytes = 0;
  #writes = 0;

  /**
   * Runs `experiment` on a complete cluster whose duty has an owner, and prints the violations that it returns. If there
   * are any, the exit code is 1 and the lab's folder is kept.
   */
  static async run(
    options: LabOptions,
    experiment: (lab: Lab) => Promise<readonly Violation[]>,
  ): Promise<void> {
    if (NO_LAB !== undefined)
      throw new Error(`Cannot create the hosts: ${NO_LAB}. Run this benchmark as root.`);
    const lab = new Lab(await lan(HOSTS));
    process.once('exit', () => lab.net.close());
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
    print(
      `If the run fails, the logs remain in ${lab.folder}. The times in log.jsonl are the machine's uptime.`,
    );
    await lab.#start(options);
    const violations = await experiment(lab);
    await Promise.all(lab.hosts.map((host) => host.end('SIGKILL')));
    for (const { invariant, at, text } of violations) print(`VIOLATION ${invariant} at ${at}: ${text}`);
    print(`${violations.length} violations`);
    if (violations.length === 0) removeFolder(lab.folder);
    else
      for (const { disk } of lab.hosts)
        cpSync(disk.seen, `${disk.path}-copy`, { recursive: true, filter: isCopyable });
    process.exit(violations.length === 0 ? 0 : 1);
  }

  private constructor(net: Lan) {
    this.net = net;
  }

  get log(): Log {
    const added = readFileSync(this.#logFile).subarray(this.#readBytes);
    const complete = added.subarray(0, added.lastIndexOf('\n') + 1);
    this.#readBytes += complete.length;
    for (const line of complete.toString().split('\n').slice(0, -1)) this.#entries.push(JSON.parse(line));
    return this.#entries;
  }

  record(host: string, fact: Fact): void {
    appendFileSync(this.#logFile, `${JSON.stringify({ at: uptime(), host, ...fact })}\n`);
  }

  /** Records a change of a key of the view. `change` returns the number of members that confirm it, if it gets a reply. */
  async write(
    host: Host,
    key: string,
    value: string,
    change: () => Promise<number | undefined>,
  ): Promise<void> {
    const id = ++this.#writes;
    this.record(host.name, { type: 'write', id, key, value });
    const confirmed = await change();
    if (confirmed !== undefined) this.record(host.name, { type: 'written', id, confirmed });
  }

  /** Changes the port of a host's `web` service in its configuration, and reloads the agent if it is running. */
  reconfigure(host: Host, port: number): Promise<void> {
    return this.write(host, `${host.name}/web`, String(port), async () => {
      host.configure(port);
      host.signal('SIGHUP');
      return HOSTS.length;
    });
  }

  /** Waits until the cluster has recovered or its time is up, and records a checkpoint. Returns the seconds it took. */
  async recover(): Promise<number> {
    const began = uptime();
    let brokenAt = began;
    while (uptime() - brokenAt < STABLE_S && brokenAt - began < MAX_RECOVERY_S) {
      await sleep(1_000);
      const { log } = this;
      if (entriesOf(log, 'broken').length > 0) break;
      if (unrecovered(log).length === 0) continue;
      brokenAt = uptime();
      const [views, excused] = [viewsOf(log), drainedWithReason(log)];
      for (const host of this.hosts) {
        const isDrained = views.get(host.name)?.[host.name] === 'maintenance';
        if (isDrained && excused.includes(host.name)) await host.setMaintenance(false);
      }
    }
    this.record('', { type: 'checkpoint' });
    return brokenAt - began;
  }

  async #start(options: LabOptions): Promise<void> {
    const shared = { ...options, net: this.net, logFile: this.#logFile, record: this.record.bind(this) };
    for (const name of HOSTS) {
      const folder = join(this.folder, name);
      const host = new Host(name, folder, await BadDisk.open(folder), shared);
      this.hosts.push(host);
      await this.reconfigure(host, 80);
    }
    setInterval(() => this.#readViews(), POLL_MS);
    await Promise.all(this.hosts.map((host) => host.start()));
    await this.recover();
  }

  #readViews(): void {
    for (const host of this.hosts) {
      const text = host.rendered();
      if (text === (this.#rendered.get(host.name) ?? '')) continue;
      this.#rendered.set(host.name, text);
      const view = Object.fromEntries(
        text
          .trim()
          .split(/\s+/)
          .map((line) => line.split('=')),
      );
      this.record(host.name, { type: 'view', view });
    }
  }
}

function isCopyable(path: string): boolean {
  return !statSync(path).isSocket();
}

/** Reads an option that must be a positive number. */
export function positive(name: string, text: string): number {
  if (!(Number(text) > 0)) throw new Error(`${name} must be a positive number, but is '${text}'`);
  return Number(text);
}
