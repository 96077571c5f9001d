import { assert } from '../../../../src/base/assert.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { Duties, type DutyState, POLL_INTERVAL_MS } from '../../../../src/duties/core/duties.ts';
import type { DutyTransition } from '../../../../src/duties/core/duty.ts';
import type { DutyRule } from '../../../../src/duties/core/ownership.ts';
import { ReachabilitySweep } from '../../../../src/policy/reachability.ts';
import type { SimCluster } from '../../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { EXCHANGES } from '../../../../src/swim/exchange/push-pull.ts';

/** As in the agent: changed tags are gossiped together, and without a word for so many probe intervals a node is cut off. */
const TOGETHER_MS = 200;
const SILENT_INTERVALS = 3;
/** The program of the duty takes this long, whatever it is told. */
const PROGRAM_MS = 250;

/** A duty on a simulated node, hosted as the agent does it, over all lives of the node. */
export class HostedDuty {
  readonly node: SimNode;
  /** The work is done here: from the first moment of `acquired` to the last one of `lost`. It goes on without the agent. */
  isAtWork = false;
  readonly #cluster: SimCluster;
  readonly #rule: DutyRule;
  readonly #onChange: () => void;
  readonly #rollCall = new ReachabilitySweep(
    (name, answered) => this.node.run((now) => this.node.serf.ping(now, name, answered)),
    () => this.node.serf.peerHealth().detours,
  );
  #duties: Duties | undefined;
  /** What the state directory holds. */
  #memory: DutyState | undefined;
  #announced = '';
  /** Counts the agent's lives: what an earlier one began is not finished. */
  #life = 0;

  constructor(cluster: SimCluster, node: SimNode, rule: DutyRule, onChange: () => void) {
    this.node = node;
    this.#cluster = cluster;
    this.#rule = rule;
    this.#onChange = onChange;
    this.start();
  }

  /** The agent has started. */
  start(): void {
    this.#life += 1;
    this.#announced = '';
    this.#duties = new Duties(this.#now, [this.#rule], this.#memory);
    this.#announce();
    this.#lookAgain(this.#life);
  }

  /** The agent is gone; without its machine the work is, too. */
  die({ withMachine }: { readonly withMachine: boolean }): void {
    this.#life += 1;
    this.#duties = undefined;
    if (withMachine) this.#work(false);
  }

  /** Gives everything up, and calls back when the program has heard. */
  retire(done: () => void): void {
    const life = this.#life;
    this.#duties?.retire('the agent leaves');
    this.#tell();
    const wait = (): void => {
      if (life !== this.#life) return;
      if (this.#duties?.all.every(({ phase }) => phase === 'free') === true) done();
      else this.#cluster.world.after(50, wait);
    };
    wait();
  }

  /** Takes the duty over, as by hand. */
  take(): void {
    const refusal = this.#duties?.take(this.#rule.name);
    assert(refusal === undefined, `${this.node.name} can take the duty: ${refusal}`);
    this.#announce();
  }

  /** The process was stopped, or goes on: its timers are due then. */
  stoppedOrWoke(): void {
    this.#onChange();
    this.look();
  }

  /** A member has changed, or a second has passed. */
  look(): void {
    const { node } = this;
    if (!node.isRunning || node.isPaused || this.#duties === undefined) return;
    const members = node.members();
    const { heardAt, suspects } = node.serf.peerHealth();
    const now = this.#now;
    const { probeIntervalMs } = node.config.swim;
    const isCutOff = now - (heardAt ?? Number.NEGATIVE_INFINITY) > SILENT_INTERVALS * probeIntervalMs;
    this.#duties.evaluate(now, {
      self: node.name,
      wall: this.#cluster.world.now + 1e12,
      members,
      suspects,
      silent: members.filter(({ status }) => status === 'alive').length > 1 && isCutOff,
      exchanges: node.serf.counters.get(EXCHANGES) ?? 0,
      nobodyToJoin: false,
      reachability: this.#rollCall,
    });
    this.#tell();
    this.#announce();
  }

  get #now(): Millis {
    return this.#cluster.world.localTime(this.node.address);
  }

  #lookAgain(life: number): void {
    this.#cluster.world.after(POLL_INTERVAL_MS, () => {
      if (life !== this.#life) return;
      this.look();
      this.#lookAgain(life);
    });
  }

  #tell(): void {
    for (const duty of this.#duties?.all ?? []) {
      const { pendingTransition: news } = duty;
      if (news === undefined) continue;
      duty.beginNotify();
      if (news === 'acquired') this.#work(true);
      this.#afterwards(PROGRAM_MS, () => {
        // Meanwhile it may have been told something else.
        if (duty.pendingTransition === news || news === 'lost') this.#heard(duty, news);
      });
    }
  }

  #heard(duty: Duties['all'][number], news: DutyTransition): void {
    duty.endNotify(news);
    if (news === 'lost') this.#work(false);
    this.#tell();
    this.#announce();
  }

  #announce(): void {
    if (this.#duties === undefined) return;
    this.#memory = this.#duties.savedState(this.#now);
    const tags = Object.fromEntries(this.#duties.tags);
    const text = JSON.stringify(tags);
    if (text === this.#announced) return;
    this.#announced = text;
    this.#afterwards(TOGETHER_MS, () => {
      if (this.#announced === text) this.node.setTags(tags);
    });
  }

  /** Does something later in this life of the agent; a stopped process does it when it goes on. */
  #afterwards(ms: Millis, action: () => void): void {
    const life = this.#life;
    this.#cluster.world.after(ms, () => {
      if (life !== this.#life || !this.node.isRunning) return;
      if (this.node.isPaused) this.#afterwards(50, action);
      else action();
    });
  }

  #work(isAtWork: boolean): void {
    if (this.isAtWork === isAtWork) return;
    this.isAtWork = isAtWork;
    this.#onChange();
  }
}
