import { Host } from '../host.ts';
import { Stage } from '../stage.ts';
import { pass } from '../trial.ts';

export const NEVER = Number.POSITIVE_INFINITY;

/** Hosts that are added and removed. None has anchors, so each finds its cluster only as an operator's host does. */
export class Fleet {
  readonly stage: Stage;
  /** The lines at INFO and above, each with its host's name. */
  readonly lines: string[] = [];
  readonly #config: object;

  constructor(config = {}) {
    this.stage = new Stage(1, { hosts: 0 });
    this.#config = config;
    this.stage.workloads.push({
      onLog: ({ host }, level, text) => {
        if (level !== 'DEBUG' && level !== 'TRACE') this.lines.push(`${host.name} ${level} ${text}`);
      },
    });
  }

  /** Starts a host at 10.0.0.NUMBER. With `via`, it has saved that address, as after `reeve join ADDRESS`. */
  async add(number: number, name: string, via?: number, config = {}, diskOf?: Host): Promise<Host> {
    const host = new Host(this.stage, number, { name, seed: this.stage.random.below(2 ** 31) });
    Object.assign(host.config, via && { retry_join: [`10.0.0.${via}`] }, this.#config, config);
    host.keepsSnapshot = host.config['state_dir'] !== '';
    if (diskOf !== undefined) host.machine.disk.replace(new Map(diskOf.machine.disk.files));
    host.start();
    await this.pass(1_000);
    return host;
  }

  /** Forwards the TCP connections to `ip` to the host that `backend` returns, as a balancer does. */
  forward(ip: string, backend: () => Host): void {
    const { world } = this.stage;
    const add = world.add.bind(world);
    world.add = (address, create) =>
      add(address, (effects, ...rest) => {
        const open = effects.openStream.bind(effects);
        effects.openStream = (to) => open(to.ip === ip ? backend().machine.address : to);
        return create(effects, ...rest);
      });
  }

  async pass(ms: number): Promise<void> {
    await pass(this.stage, ms);
    if (this.stage.violation !== undefined) throw new Error(this.stage.violation.text);
  }
}

/** The names of the live members that the host lists. */
export function liveOn({ agent }: Host): string {
  const members = agent?.running?.cluster.members() ?? [];
  return String(members.flatMap(({ name, status }) => (status === 'alive' ? name : [])).sort());
}
