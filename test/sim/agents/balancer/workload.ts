import type { Millis } from '../../../../src/base/machine.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import type { Agent } from '../agent.ts';
import { addressesOf, cutFor, type FaultName, sideOf } from '../faults.ts';
import type { Host } from '../host.ts';
import type { ScriptCall, ScriptPlan } from '../programs.ts';
import { pick, type Stage, upTo, type Violation } from '../stage.ts';
import type { Action, Workload } from '../workload.ts';
import { ListDeadlines, POLL_MS } from './deadlines.ts';
import { Fleet, forceLeave, lineOf } from './fleet.ts';
import { MAX_SCRIPT_MS, type Policy, QUORUM_WINDOW_MS, somePolicy } from './policy.ts';
import { ShrinkMonitor } from './shrinking.ts';
import { type Sight, sightOf } from './sight.ts';

/** The name of the renderer or state handler, and of its script. */
const NAME = 'backends';
const TARGET = '/etc/haproxy/haproxy.cfg';
const PARTITION_LENGTHS_MS: readonly Millis[] = [10_000, 25_000, QUORUM_WINDOW_MS + 20_000];
/** After these faults, a starting agent may find the guards' state missing, outdated or seemingly too old. */
const STATE_FAULTS = /disk|state directory|backup|wall clock/;

/**
 * One host lists the web servers of `Fleet` with a renderer or a state handler. Checks the invariants of `ListDeadlines`
 * and `ShrinkMonitor`, and that the list converges and every hold ends without operator action.
 */
export class BalancerWorkload implements Workload {
  readonly commands: Readonly<Record<string, Action>>;
  readonly #stage: Stage;
  readonly #host: Host;
  readonly #kind: 'renderer' | 'handler';
  readonly #policy: Policy;
  readonly #fleet: Fleet;
  readonly #shrinking: ShrinkMonitor;
  #deadlines: ListDeadlines;
  #list: readonly string[] = [];
  #listedAt: Millis = 0;
  #mayLoseState = false;
  /** False while the guards may lack the previous entries. The guards may then hold the whole list. */
  #knowsEntries = false;

  constructor(stage: Stage) {
    const { random } = stage;
    this.#stage = stage;
    this.#host = pick(random, stage.hosts);
    this.#kind = pick(random, ['renderer', 'handler'] as const);
    this.#policy = somePolicy(random);
    this.#fleet = new Fleet(stage);
    this.#shrinking = new ShrinkMonitor(stage, this.#fleet, this.#policy);
    this.#deadlines = new ListDeadlines(stage);
    this.commands = { ...this.#fleet.commands, 'long partition of the balancer': () => this.#partition() };
    const own =
      this.#kind === 'renderer'
        ? { template: '/etc/reeve/list.liquid', target: TARGET, reload: [NAME], reload_interval: '1s' }
        : { kind: 'state', command: [NAME] };
    this.#host.config[`${this.#kind}s`] = { [NAME]: { ...own, ...this.#policy } };
    this.#host.note?.(`is the balancer, with the ${this.#kind} ${JSON.stringify(this.#policy)}`);
    stage.scripts.set(NAME, (call) => this.#apply(call));
    for (let count = pick(random, [2, 2, 3, 4, 5]); count > 0; count -= 1) this.#fleet.add();
    this.#poll();
  }

  favorite(): Host {
    return this.#host;
  }

  isReady(): boolean {
    return this.#list.length === this.#fleet.servers.size;
  }

  onFault(fault: FaultName, host: Host): void {
    if (host === this.#host && STATE_FAULTS.test(fault)) this.#mayLoseState = true;
  }

  onEnd({ host }: Agent): void {
    if (host !== this.#host) return;
    this.#deadlines = new ListDeadlines(this.#stage);
    // The state is saved after the script has exited.
    const isUnsaved = this.#stage.world.now < this.#listedAt + 2 * MAX_SCRIPT_MS;
    if (this.#mayLoseState || isUnsaved) this.#shrinking.forget();
    if (this.#mayLoseState || isUnsaved) this.#knowsEntries = false;
  }

  onHealed(): void {
    if (this.#fleet.servers.size === 0) this.#fleet.add();
  }

  unsettled(): Violation | undefined {
    const expected = [...this.#fleet.servers].map(lineOf).sort();
    const holds = this.#holds();
    if (holds.length > 0) return { check: 'hold-ends', text: `the hold of ${holds} does not end` };
    if (`${this.#list}` !== `${expected}`)
      return { check: 'list-converges', text: `the list is [${this.#list}] instead of [${expected}]` };
    return this.#removeDeadServers();
  }

  /** Removes dead servers, because duties count them towards a quorum and drains wait for them. */
  #removeDeadServers(): Violation | undefined {
    const names = new Set(this.#stage.allHosts.map(({ name }) => name));
    for (const host of this.#stage.hosts) {
      const members = host.agent?.running?.cluster.members() ?? [];
      const wrong = members.find(({ name, status }) => status !== (names.has(name) ? 'alive' : 'left'));
      if (wrong === undefined) continue;
      if (wrong.status === 'failed' && !names.has(wrong.name)) forceLeave(host, wrong.name, false);
      return { check: 'membership', text: `${host.name} lists ${wrong.name} as ${wrong.status}` };
    }
    return undefined;
  }

  #partition(): void {
    const side = sideOf(this.#host);
    const forMs = pick(this.#stage.random, PARTITION_LENGTHS_MS);
    this.#stage.note?.(`the partition lasts ${forMs} ms`);
    for (const workload of this.#stage.workloads)
      if (workload !== this) workload.onFault?.('partition', this.#host, forMs);
    cutFor(this.#stage, forMs, separate(addressesOf(side)));
    if (this.#host.isAwake) this.#shrinking.partitioned(side.length, forMs);
  }

  /** Simulates the renderer's `reload` command or the handler's script. */
  #apply({ agent, input }: ScriptCall): ScriptPlan {
    const lines = this.#kind === 'renderer' ? linesOfFile(this.#host) : linesOfInput(input);
    this.#host.note?.(`LISTS [${lines}]`);
    this.#stage.count(`list from a ${this.#kind}`);
    this.#shrinking.poll(this.#list, this.#sightOf(agent));
    if (this.#knowsEntries) this.#shrinking.changed(this.#list, lines);
    else this.#shrinking.forget();
    this.#list = lines.sort();
    this.#listedAt = this.#stage.world.now;
    this.#knowsEntries = true;
    return { tookMs: upTo(this.#stage.random, [10, MAX_SCRIPT_MS]) };
  }

  #poll(): void {
    this.#stage.world.after(POLL_MS, () => this.#poll());
    const { agent } = this.#host;
    if (agent?.isAwake !== true || agent.isExiting) return;
    const sight = this.#sightOf(agent);
    const holds = this.#holds();
    for (const guard of holds) this.#stage.count(`poll during a hold of ${guard}`);
    if (holds.includes('settle') || (holds.length > 0 && !this.#knowsEntries)) return;
    this.#shrinking.poll(this.#list, sight);
    this.#deadlines.poll(this.#list, sight);
  }

  #sightOf(agent: Agent): Sight {
    return sightOf(agent, this.#policy.members.provides !== undefined);
  }

  /** Returns the names of the guards that have an active hold. */
  #holds(): readonly string[] {
    const { renderers, runner } = (this.#host.agent as Agent).features;
    return this.#kind === 'renderer'
      ? renderers.reports().flatMap(({ holds }) => holds.map(({ guard }) => guard))
      : runner.handlers.flatMap(({ status }) => (status.holds ?? []).map((text) => text.replace(/:.*/, '')));
  }
}

function linesOfFile({ files }: Host): string[] {
  return files.get(TARGET)?.trim().split('\n').slice(1) ?? [];
}

function linesOfInput(input: Uint8Array): string[] {
  const { members } = JSON.parse(Buffer.from(input).toString());
  return members.map(({ name, addr }: Record<string, string>) => `${name} ${addr}`);
}
