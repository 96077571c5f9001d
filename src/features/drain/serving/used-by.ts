import * as s from '../../../api/schema.ts';
import type { Store, Stores } from '../../../system/platform/stores.ts';
import { EARLIER_USE, type EarlierUse, MAX_POOLS } from './messages.ts';
import type { Answers } from './usage.ts';

const SAVED = s.object({
  pools: s.list(s.object({ balancer: s.text, use: EARLIER_USE })),
  /** True from a drain until a job has succeeded, and the pools use this host again. */
  isOwed: s.flag,
});
type Saved = s.Infer<typeof SAVED>;

/** The pools that could use this host before its last drain. They must be able to use it after the job. */
export class UsedBy {
  readonly #store: Store<Saved>;
  #saved: Saved;

  constructor(stores: Pick<Stores, 'open'>) {
    this.#store = stores.open({
      file: 'used-by.json',
      restartKey: 'used-by',
      what: 'state',
      subject: 'the load balancers that could use this host before its last job',
      consequence: 'after a crash or a reboot, the job could return a host to service that they cannot use',
      ifUnreadable: 'The next job asks them again.',
      parse: (json) => s.parse(SAVED, json),
      current: () => (this.#saved.pools.length === 0 ? undefined : this.#saved),
    });
    this.#saved = this.#store.initial ?? { pools: [], isOwed: false };
  }

  get balancers(): ReadonlySet<string> {
    return new Set(this.#saved.pools.map(({ balancer }) => balancer));
  }

  usesOn(balancer: string): EarlierUse[] {
    return this.#saved.pools.flatMap((pool) => (pool.balancer === balancer ? pool.use : []));
  }

  /** @param isStillDrained true if an earlier job has left the host drained, and may have broken it */
  record({ usages, silent }: Answers, isStillDrained: boolean): void {
    const { pools, isOwed } = this.#saved;
    const kept = pools.filter(({ balancer }) => (isStillDrained && isOwed) || silent.includes(balancer));
    const added = usages
      .filter(({ state }) => state === 'serving' || state === 'starting' || state === 'standby')
      .filter(
        ({ balancer, use }) => !kept.some((pool) => pool.balancer === balancer && pool.use.id === use.id),
      )
      .map(({ balancer, use }) => ({ balancer, use }));
    this.#set({ pools: [...added, ...kept].slice(0, MAX_POOLS), isOwed: true });
  }

  settle(): void {
    if (this.#saved.isOwed) this.#set({ ...this.#saved, isOwed: false });
  }

  #set(saved: Saved): void {
    const needsWrite = saved.pools.length + this.#saved.pools.length > 0;
    this.#saved = saved;
    if (needsWrite) void this.#store.save();
  }
}
