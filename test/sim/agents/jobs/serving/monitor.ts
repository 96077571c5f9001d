import type { Millis } from '../../../../../src/base/machine.ts';
import type { Stage } from '../../stage.ts';
import type { WebHost } from '../catch-up/web-host.ts';
import { type LoadBalancer, releaseOn } from './load-balancer.ts';

/** No agent can know of a change that happens while its last probes, or a drain, are under way. */
const NOTICE_MS: Millis = 15_000;
/** A balancer needs this long to move its requests to a backup or a standby. */
const FAILOVER_MS: Millis = 3_000;

/** Sends requests through each balancer, and judges the promise of a deploy from those that succeed (docs/rolling-deploy.md). */
export class Monitor {
  /** The number of requests that a release has failed. */
  failedRequests = 0;
  readonly #stage: Stage;
  readonly #proxies: readonly LoadBalancer[];
  /** The last successful requests of each balancer. */
  readonly #served = new Map<LoadBalancer, { readonly at: Millis; readonly by: readonly WebHost[] }>();
  /** When each agent was last unable to answer. */
  readonly #downAt = new Map<string, Millis>();
  #disturbedAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(stage: Stage, proxies: readonly LoadBalancer[]) {
    this.#stage = stage;
    this.#proxies = proxies;
  }

  /** Called when something other than a deploy takes a server from a balancer. */
  disturbed(): void {
    this.#disturbedAt = this.#stage.world.now;
  }

  sendRequests(): void {
    const { now } = this.#stage.world;
    for (const proxy of this.#proxies) {
      const { routed } = proxy;
      const by = routed.filter((web) => proxy.request(web) === 'answered');
      this.failedRequests += routed.filter((web) => ['refused', 'error'].includes(proxy.request(web))).length;
      if (by.length > 0) this.#served.set(proxy, { at: now, by });
      else this.#judgeOutage(proxy);
    }
  }

  /** Called at the moment at which a deploy makes `job run` exit with 0. */
  deploySucceeds(release: string): void {
    const stage = this.#stage;
    const isSettled = stage.world.now - this.#disturbedAt > NOTICE_MS;
    stage.count('serving: deploy that succeeds');
    for (const proxy of this.#proxies.filter(({ host }) => this.#hasBeenAwake(host.name))) {
      const wanted = proxy.listed.filter(
        (web) =>
          !proxy.disabled.has(web) &&
          !proxy.backups.has(web) &&
          this.#hasBeenAwake(web.name) &&
          web.isInService,
      );
      for (const web of wanted) {
        const response = proxy.request(web);
        const isCutOff = this.#proxies.every(({ unreachable }) => unreachable.has(web));
        const isBad = response === 'silent' ? isCutOff && isSettled : response !== 'answered';
        if (isBad || releaseOn(web) !== release)
          stage.fail(
            'exit-code-is-true',
            `${release} succeeds, but ${web.name} has ${releaseOn(web)}: ${response}`,
          );
      }
    }
  }

  #hasBeenAwake(name: string): boolean {
    const host = this.#stage.host(name);
    return host.isAwake && this.#stage.world.now - (this.#downAt.get(name) ?? -Infinity) > NOTICE_MS;
  }

  /** Called while an agent cannot answer. Its host may also leave service when the agent starts again. */
  agentIsDown(name: string): void {
    this.#downAt.set(name, this.#stage.world.now);
    if (this.#proxies.every(({ host }) => host.name !== name)) this.disturbed();
  }

  #judgeOutage(proxy: LoadBalancer): void {
    const last = this.#served.get(proxy);
    if (last === undefined || this.#stage.world.now - last.at < FAILOVER_MS) return;
    this.#served.delete(proxy);
    const drained = last.by.filter((web) => !proxy.listed.includes(web));
    // Until a check has once accepted all servers, a working server that it rejects looks like a standby.
    const hasStandby =
      proxy.kind === 'haproxy' && proxy.listed.some((web) => releaseOn(web).startsWith('unready'));
    if (drained.length > 0 && !hasStandby && last.at - this.#disturbedAt > NOTICE_MS)
      this.#stage.fail('last-server-stays', `${proxy.host.name} has lost ${drained.map(({ name }) => name)}`);
  }
}
