import type { Millis } from '../../../../src/base/machine.ts';
import { seededRandom, shuffle } from '../../../../src/base/random.ts';
import type { MemberEvent, MemberInfo } from '../../../../src/events/event.ts';
import type { Agent, AgentEnd } from '../agent.ts';
import type { Host } from '../host.ts';
import { attempt } from '../ledger.ts';
import { pick, type Stage, type Violation } from '../stage.ts';
import { isFormed, pass, passUntil } from '../trial.ts';
import type { Action, Workload } from '../workload.ts';
import { createList, type Form } from './forms.ts';
import { failedMembers } from './kinds.ts';
import type { List } from './list.ts';
import { describeRun } from './run.ts';
import { isIdle, ListScripts } from './scripts.ts';

/** Makes most lists `event_handlers` entries, which run in this way. */
export type EntryMode = 'concurrent' | 'serial';

const SMALL_QUEUE = 2;
const MAX_SETTLE_MS: Millis = 600_000;
/** This period is longer than the coalescing period of member events. */
const QUIET_MS: Millis = 5_000;

/**
 * One host maintains member lists with classic handlers. Once the cluster is stable, each list must be correct, or `health`
 * must name the handler and the members. `handlers sync` must then repair the list, and `reeve restart` must run nothing.
 */
export class ListWorkload implements Workload {
  readonly commands: Record<string, Action> = {
    'add or edit a handler': () => {
      this.#configure(this.#unused.pop() ?? this.#someList());
      this.host.reload();
    },
    'change a role': (host) => {
      // A role implies a service, so it must differ from the services of the other workloads.
      const role = pick(this.#stage.random, ['cms', 'db']);
      host.config['tags'] = { ...(host.config['tags'] as object), role };
      host.reload();
    },
    'sync a handler': () => this.#sync(pick(this.#stage.random, [...this.#someList().handlers.keys()])),
  };
  readonly host: Host;
  readonly #stage: Stage;
  readonly #scripts: ListScripts;
  readonly #lists = new Set<List>();
  readonly #unused: List[];
  readonly #blocks: Record<string, { queue: { limit: number }; [key: string]: unknown }> = {};
  /** The `event_handlers` entries, by the name of their script. */
  readonly #entries = new Map<string, string>();
  readonly #entryLists: readonly List[];
  readonly #hasFaultyScripts: boolean;
  #mayMissEdit = false;
  /** True from a clean stop until the next start. A new boot in that time is a reboot, which syncs the scripts' edits. */
  #isStopped = false;

  constructor(stage: Stage, forms: readonly Form[], hasFaultyScripts = true, mode?: EntryMode) {
    const { random, hosts } = stage;
    this.#stage = stage;
    this.#hasFaultyScripts = hasFaultyScripts;
    this.#scripts = new ListScripts(stage);
    // A slow run delays a restart, which the deadlines of the balancer do not allow for.
    this.host = pick(
      random,
      hosts.filter(({ config }) => !('handlers' in config || 'renderers' in config)),
    );
    this.host.config['handlers'] = this.#blocks;
    this.host.keepsSnapshot = true;
    const writeback = seededRandom(stage.seed, 'writeback');
    this.host.machine.disk.onLoss.push((what) => {
      for (const list of this.#lists) {
        if (what === 'any') this.#forget(list.names);
        else if (this.#isStopped) list.file.sync();
        else if (list.file.losePower(stage.world.now, writeback)) {
          stage.count("power cut that undoes a script's edit");
          this.host.note?.(`the list of ${[...list.handlers.keys()]} is ${list.names} again`);
        }
      }
    });
    if (forms.includes('memory'))
      this.commands["restart a handler's process"] = () => {
        if (this.host.isAwake && !this.#agent.isExiting) this.#restartProcesses();
      };
    this.#unused = forms.map((form) => createList(this.host, form, random.below(2) === 0));
    shuffle(this.#unused, random);
    // All entries have one timeout, and none has a process or a selection.
    const suits = ({ kind }: List): boolean =>
      kind.restart === undefined && (mode === 'serial' || kind.settings?.timeout !== '5m');
    this.#entryLists = mode === undefined ? [] : this.#unused.slice(hasFaultyScripts ? 1 : 0).filter(suits);
    for (const list of this.#entryLists) list.isSelective = false;
    if (mode !== undefined)
      Object.assign(this.host.config, { handler_timeout: '40s', serial_event_handlers: mode === 'serial' });
    for (const list of this.#unused.splice(random.below(forms.length))) this.#configure(list);
  }

  favorite(): Host {
    return this.host;
  }

  isReady(): boolean {
    this.#scripts.isFaulty = this.#hasFaultyScripts;
    return true;
  }

  check(): void {
    if (this.host.isAwake) this.#scripts.observe(this.#agent);
  }

  onStart({ host, features }: Agent): void {
    if (host !== this.host) return;
    this.#isStopped = false;
    if (features.host.stores.isRestarted) this.#restartProcesses();
  }

  onMemberEvent({ host }: Agent, event: MemberEvent): void {
    if (host === this.host) for (const list of this.#lists) list.kind.onEvent?.(event);
  }

  onEnd({ host, memberStore }: Agent, how: AgentEnd): void {
    if (host !== this.host) return;
    this.#isStopped = how === 'exit';
    this.#scripts.onEnd(how);
    for (const list of this.#lists) list.kind.onEnd?.(how);
    if (how === 'restart') this.#mayMissEdit = true;
    else this.#forget([...(memberStore?.unsynced ?? [])].map(({ member }) => member.name));
  }

  onHealed(): void {
    this.#scripts.isFaulty = false;
  }

  unsettled(): Violation | undefined {
    // An agent that is handing over ignores SIGHUP.
    if (this.#mayMissEdit) this.host.reload();
    this.#mayMissEdit = false;
    return this.#violation('list-right', /failed or dropped|no longer selects|has not seen/);
  }

  async finish(): Promise<void> {
    const stage = this.#stage;
    // A sync sends up to five kinds of event, so a handler with the smallest queue needs a second sync.
    for (const maxLimit of [Number.POSITIVE_INFINITY, SMALL_QUEUE]) {
      await this.expectRight();
      for (const name of this.#names)
        if (
          (this.#blocks[name]?.queue.limit ?? 1_024) <= maxLimit &&
          this.#problems([name]).some((text) => text.includes('failed or dropped'))
        ) {
          stage.count('failed member event that needs a sync');
          this.#sync(name);
        }
    }
    await this.#settle(() => this.#violation('sync-repairs', /no longer selects|has not seen/));
    // The state sync of a restart may confirm a removal that is still waiting.
    if (this.#problems(this.#names).some((text) => text.includes('has not seen'))) return;
    const [old, { length }] = [this.#agent, this.#scripts.runs];
    const failed = failedMembers(old);
    this.host.restart();
    if (!(await passUntil(stage, () => old.process.hasEnded && isFormed(stage), MAX_SETTLE_MS)))
      stage.fail('handler-waits-end', `${this.host.name} does not restart`);
    await pass(stage, QUIET_MS);
    for (const { list, run } of this.#scripts.runs.slice(length)) {
      // A reap may become due at any time, and the state sync may show that a failed member has left.
      const hadFailed = run.lines.every(({ name }) => failed.includes(name));
      const isNew = run.type === 'member-reap' || (run.type === 'member-leave' && hadFailed);
      if (!isNew && !(list.kind.restart !== undefined && run.type === 'member-join'))
        stage.fail('restart-repeats-nothing', `${this.host.name} has run ${describeRun(run)}`);
    }
  }

  /** Waits until each list is correct, or `health` names its errors. */
  expectRight(): Promise<void> {
    return this.#settle(() => this.unsettled());
  }

  addEntry(name: string, text: string): void {
    this.#entries.set(name, text);
    this.host.config['event_handlers'] = [...this.#entries.values()];
  }

  /** Reboots the host gracefully. Its agent must have exited. */
  reboot(): void {
    this.host.note?.('REBOOTS');
    this.host.machine.reboot();
  }

  #restartProcesses(): void {
    for (const list of this.#lists) list.kind.restart?.();
  }

  get #agent(): Agent {
    return this.host.agent as Agent;
  }

  get #names(): string[] {
    return [...Object.keys(this.#blocks), ...this.#entries.keys()];
  }

  #someList(): List {
    return pick(this.#stage.random, [...this.#lists]);
  }

  #sync(script: string): void {
    const name = this.#entries.get(script) ?? script;
    if (this.host.isAwake && this.#agent.features.runner.handlers.some(({ spec }) => spec.name === name))
      attempt(this.host.call('handler-sync', { name }));
  }

  #forget(names: readonly string[]): void {
    for (const { forgotten } of this.#lists) for (const name of names) forgotten.add(name);
  }

  /** Adds the list's handlers, or edits them. An edit may widen the selection. */
  #configure(list: List): void {
    const { random, scripts } = this.#stage;
    if (this.#lists.has(list) && random.below(8) === 0) list.isSelective = false;
    this.#lists.add(list);
    for (const [name, events] of list.handlers) {
      const concurrency = list.kind.settings?.concurrency ?? pick(random, [1, 1, 1, 3]);
      scripts.set(name, (call) => this.#scripts.start(list, call));
      if (this.#entryLists.includes(list)) {
        this.addEntry(name, `${events}=${name} ${name} 1 entry`);
        continue;
      }
      this.#blocks[name] = {
        command: [name, name, String(concurrency)],
        events,
        concurrency,
        timeout: list.kind.settings?.timeout ?? pick(random, ['2s', '5s', '10s', '40s']),
        retry: { attempts: pick(random, [1, 1, 3]) },
        queue: { limit: list.kind.settings?.isReliable ? 1_024 : pick(random, [SMALL_QUEUE, 1_024, 1_024]) },
        ...(list.isSelective && { members: { tags: { role: 'web|cms' } } }),
      };
      this.host.note?.(`has the handler ${JSON.stringify(this.#blocks[name])}`);
    }
  }

  /** Waits until `find` returns nothing and no handler runs any more. */
  async #settle(find: () => Violation | undefined): Promise<void> {
    const stage = this.#stage;
    let [runs, since] = [this.#scripts.runs.length, stage.world.now];
    const isQuiet = (): boolean => {
      if (runs !== this.#scripts.runs.length || find() !== undefined)
        [runs, since] = [this.#scripts.runs.length, stage.world.now];
      return stage.world.now >= since + QUIET_MS;
    };
    if (await passUntil(stage, isQuiet, MAX_SETTLE_MS)) return;
    const { check, text } = find() ?? { check: 'handler-waits-end', text: 'the handlers keep running' };
    stage.fail(check, text);
  }

  #problems(handlers: readonly string[]): string[] {
    // A lost user event stays in `health` until it is rerun, and says nothing about a list.
    const isLoss = (text: string): boolean => / the user event '| has missed user events /.test(text);
    const texts = this.#agent.problems().flatMap(({ text }) => (isLoss(text) ? [] : text));
    return texts.filter((text) => handlers.some((name) => text.includes(`handler '${name}'`)));
  }

  /** `allowed` matches the problems that `health` may still report. */
  #violation(check: string, allowed: RegExp): Violation | undefined {
    if (!this.host.isAwake || !isIdle(this.#agent))
      return { check: 'handler-waits-end', text: `the handlers of ${this.host.name} are busy` };
    const { cluster } = this.#agent.features.host;
    const live = cluster.members().filter(({ status }) => status === 'alive' || status === 'leaving');
    if (!this.#isTrue(live)) return { check: 'membership', text: `${this.host.name} has the wrong members` };
    for (const list of this.#lists) {
      const handlers = [...list.handlers.keys()];
      const problems = this.#problems(handlers);
      const wait = problems.find((text) => text.includes('has not seen'));
      if (wait !== undefined && live.length >= cluster.expectedBack().length)
        return { check: 'handler-waits-end', text: wait };
      const wrong = list.errors(live).filter((name) => !problems.some((text) => mentions(text, name)));
      if (wrong.length > 0)
        return { check, text: `the list of ${handlers} on ${this.host.name} is wrong about ${wrong}` };
      const text = problems.find((problem) => !allowed.test(problem));
      if (text !== undefined) return { check, text };
    }
    return undefined;
  }

  #isTrue(live: readonly MemberInfo[]): boolean {
    const lines = (members: readonly (MemberInfo | undefined)[]): string =>
      members
        .map((member) => `${member?.name} ${member?.tags.get('role')}`)
        .sort()
        .join();
    return (
      lines(live) === lines(this.#stage.allHosts.map(({ agent }) => agent?.running?.cluster.localMember()))
    );
  }
}

/** `health` abbreviates a long list of members. */
const mentions = (text: string, name: string): boolean => new RegExp(`\\b${name}\\b|\\d+ other`).test(text);
