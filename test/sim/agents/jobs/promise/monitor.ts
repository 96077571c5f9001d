import type { Millis } from '../../../../../src/base/machine.ts';
import type { Host } from '../../host.ts';
import type { Stage } from '../../stage.ts';
import { originOf, releaseOf, type WebHost } from '../catch-up/web-host.ts';

export const JOB = 'deploy';

/** The situations that the simulation must produce, because its invariants would otherwise hold trivially. */
export const SITUATIONS = [
  'deploy that succeeds',
  'deploy that fails after a host has returned to service',
  'deploy that fails because a host lacks the job',
  'new host that starts during a run',
  'deploy that succeeds with a host in maintenance',
  'deploy that succeeds after its coordinator has died',
  'advice: rollback',
  'advice: suspect',
  'advice: declare',
] as const;
export type Situation = (typeof SITUATIONS)[number];

/** No coordinator can know of a change that happens while its last requests, or the gossip of a return, are under way. */
const NOTICE_MS: Millis = 12_000;

interface Serving {
  /** The operator's run whose release the host serves, or `failing`. */
  readonly what: string;
  readonly since: Millis;
}

/** Judges the promise of a deploy from the true state of the hosts (docs/rolling-deploy.md). */
export class Monitor {
  readonly #stage: Stage;
  readonly #balancer: Host;
  readonly #webs: readonly WebHost[];
  readonly #serving = new Map<WebHost, Serving>();

  constructor(stage: Stage, balancer: Host, webs: readonly WebHost[]) {
    this.#stage = stage;
    this.#balancer = balancer;
    this.#webs = webs;
  }

  saw(situation: Situation): void {
    this.#stage.count(`promise: ${situation}`);
  }

  check(): void {
    for (const web of this.#webs) {
      const plan = web.installed.get(JOB);
      const what = web.isWorking ? (plan && originOf(plan)) || 'its image' : 'failing';
      if (!this.#getsRequests(web)) this.#serving.delete(web);
      else if (this.#serving.get(web)?.what !== what)
        this.#serving.set(web, { what, since: this.#stage.world.now });
    }
  }

  /** Called at the moment at which an unfiltered deploy makes `job run` exit with 0. */
  deploySucceeds(id: string): void {
    this.saw('deploy that succeeds');
    if (this.#webs.some(({ agent, isInService }) => agent && !isInService))
      this.saw('deploy that succeeds with a host in maintenance');
    for (const [{ name }, { what, since }] of this.#serving) {
      if (what !== id && this.#stage.world.now - since > NOTICE_MS)
        this.#stage.fail('exit-code-is-true', `${id} succeeds, but ${name} is in service with: ${what}`);
    }
  }

  /** Returns the hosts in service that fail, or that do not have this release. */
  differingFrom(release: string | undefined): string[] {
    const differs = ({ isWorking, installed }: WebHost): boolean => {
      const plan = installed.get(JOB);
      return !isWorking || (plan && releaseOf(plan)) !== release;
    };
    return this.#webs.filter((web) => web.isInService && differs(web)).map(({ name }) => name);
  }

  #getsRequests({ name, base, isInService }: WebHost): boolean {
    const listed = this.#balancer.agent?.running?.cluster.directory.member(name);
    return isInService && base.isAwake && this.#balancer.isAwake && listed?.status === 'alive';
  }
}
