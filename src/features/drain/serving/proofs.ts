import * as s from '../../../api/schema.ts';
import { keepNewest } from '../../../base/newest.ts';
import type { Store, Stores } from '../../../system/platform/stores.ts';

const MAX_PROOFS = 2_048;
const SAVED = s.object({ proofs: s.texts });

/** Remembers which probes have passed in which pools. Only such a probe can show a fault. */
export class Proofs {
  readonly #proofs = new Map<string, true>();
  readonly #store: Store<s.Infer<typeof SAVED>>;

  constructor(stores: Pick<Stores, 'open'>) {
    this.#store = stores.open({
      file: 'probes.json',
      restartKey: 'probes',
      what: 'state',
      subject: "the probes that this load balancer's servers have passed",
      consequence: 'after a crash, a fault of all servers could go unreported',
      ifUnreadable: 'A failed probe counts again once a server of its pool has passed.',
      parse: (json) => s.parse(SAVED, json),
      current: () => (this.#proofs.size === 0 ? undefined : { proofs: [...this.#proofs.keys()] }),
    });
    for (const proof of this.#store.initial?.proofs ?? []) keepNewest(this.#proofs, proof, true, MAX_PROOFS);
  }

  has(pool: string, probe: string): boolean {
    return this.#proofs.has(`${pool} ${probe}`);
  }

  add(pool: string, probe: string): void {
    const isNew = !this.has(pool, probe);
    keepNewest(this.#proofs, `${pool} ${probe}`, true, MAX_PROOFS);
    if (isNew) void this.#store.save();
  }
}
