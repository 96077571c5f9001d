// Resolves the host names in a load balancer's server lines in the background, so that a drain recognises a host by an
// alias without ever waiting for DNS.

import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { Clock } from '../../system/platform/clock.ts';
import type { ServerLine } from './adopted/section.ts';

const MAX_NAMES = 1_024;
/** A name is resolved again if it is still in a file after this time. */
const MAX_AGE_MS: Millis = 60_000;
/** `localhost` has its own rules, and `unix` begins the path of a socket. */
const ALIAS = /^(?!localhost$|unix$)[\w.-]+$/;

type Resolver = (host: string) => Promise<readonly string[]>;

const resolveHost: Resolver = async (host) =>
  (await lookup(host, { all: true })).map(({ address }) => address);

export class HostNames {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #resolve: Resolver;
  readonly #known = new Map<string, { readonly addresses: readonly string[]; readonly at: Millis }>();
  readonly #due = new Set<string>();

  constructor(clock: Pick<Clock, 'now'>, resolve = resolveHost) {
    this.#clock = clock;
    this.#resolve = resolve;
  }

  /** Returns the line, and a copy for each known address of its host. */
  variantsOf(line: ServerLine): readonly ServerLine[] {
    const addresses = this.#known.get(line.host)?.addresses ?? [];
    return [line, ...addresses.map((host) => ({ ...line, host }))];
  }

  /** Starts to resolve the lines' names. Never rejects. */
  async learn(lines: readonly ServerLine[]): Promise<void> {
    const isBusy = this.#due.size > 0;
    for (const { host } of lines) {
      const isFresh = this.#clock.now() - (this.#known.get(host)?.at ?? -Infinity) < MAX_AGE_MS;
      if (!isFresh && ALIAS.test(host) && isIP(host) === 0 && this.#due.size < MAX_NAMES) this.#due.add(host);
    }
    if (isBusy) return;
    // A lookup occupies a thread that file operations need too, so only one runs at a time.
    for (const host of this.#due) {
      const addresses = await this.#resolve(host).catch(() => this.#known.get(host)?.addresses ?? []);
      keepNewest(this.#known, host, { addresses, at: this.#clock.now() }, MAX_NAMES);
      this.#due.delete(host);
    }
  }
}
