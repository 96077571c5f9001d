import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Daemon,
  type Finished,
  nextFreePort,
  onFreePorts,
  startReeve,
  waitForMember,
} from '../agents.ts';

export const NAMES = ['lb', 'web1', 'web2'] as const;
export type Name = (typeof NAMES)[number];

/** The script waits while the file `hold-HOST` exists, and fails if `broken-HOST-RELEASE` exists. */
const SCRIPT = 'while [ -e "hold-$0" ]; do sleep 0.1; done; [ ! -e "broken-$0-$1" ]';

/** Three real agents with a web UI. `lb` does not declare the job `deploy`. A check fails while `sick-HOST` exists. */
export class DeployCluster {
  readonly agents = {} as Record<Name, Daemon>;
  readonly urls = {} as Record<Name, string>;
  readonly #folder: string;
  readonly #places = new Map<Name, Awaited<ReturnType<typeof onFreePorts>>>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  async startAll(): Promise<void> {
    await this.start('lb');
    await Promise.all([this.start('web1'), this.start('web2')]);
    await this.allAlive();
  }

  async allAlive(): Promise<void> {
    for (const name of NAMES)
      for (const other of NAMES) await waitForMember(this.agents[name], other, 'alive');
  }

  async start(name: Name): Promise<void> {
    const folder = this.#folder;
    const deploy = {
      command: ['sh', '-c', `cd '${folder}'; ${SCRIPT}`, name],
      catch_up: true,
      signers: 'none',
      drain: true,
      drain_wait: '100ms',
    };
    const checks = { app: { command: ['test', '!', '-e', join(folder, `sick-${name}`)], interval: '1s' } };
    const config = join(folder, `${name}.json`);
    writeFileSync(config, JSON.stringify(name === 'lb' ? {} : { checks, jobs: { deploy } }));
    const httpAddr = `127.0.0.1:${await nextFreePort()}`;
    this.urls[name] = `http://${httpAddr}/`;
    const args = [`-config-file=${config}`, `-state-dir=${join(folder, name)}`, `-http-addr=${httpAddr}`];
    const place = this.#places.get(name) ?? (await onFreePorts());
    this.#places.set(name, place);
    if (name !== 'lb') args.push(`-join=${this.#places.get('lb')?.addr}`);
    this.agents[name] = await startReeve({ name, ...place, args });
  }

  readonly mark = (file: string): void => writeFileSync(join(this.#folder, file), '');
  readonly unmark = (file: string): void => rmSync(join(this.#folder, file));

  readonly deploy = (from: Name, release: string, watchTime = '0'): Promise<Finished> =>
    this.agents[from].cli(['job', 'run', `-watch-time=${watchTime}`, 'deploy', release]);
}
