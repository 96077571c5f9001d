import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from './host.ts';
import type { Shell } from './shell.ts';

const CLIENT = join(import.meta.dirname, '../load-balancer/load.mjs');

/** A line of the client's log. The outcome is the response's body, or `!` and an error. */
type Request = [beganAt: number, durationMs: number, outcome: string, number: number];

/** A client on the gateway that sends HTTP requests to port 80 of a host at a constant rate, until it is stopped or the lab closes. */
export class Load {
  readonly stop: () => void;
  readonly #log: string;
  readonly #balancer: Host;
  #reported = 0;

  constructor(
    gateway: Shell,
    balancer: Host,
    requestsPerSecond: number,
    log: string,
    address = balancer.address,
  ) {
    this.#log = log;
    this.#balancer = balancer;
    // The client writes to a file, because a pipe would fill up and stall the client while the test runs a command.
    const client = `'${process.execPath}' '${CLIENT}' http://${address}/ ${requestsPerSecond}`;
    gateway.succeed(`exec >'${log}' 2>/dev/null; sleep infinity | ${client} & echo $! >'${log}.pid'`);
    this.stop = () => void gateway.succeed(`kill $(cat '${log}.pid')`);
  }

  /** Waits until new requests have received each of these responses. */
  untilAnswered(responses: readonly string[]): Promise<void> {
    const since = Date.now();
    return this.#balancer.until(`the responses ${responses.join(', ')}`, () => {
      const recent = this.#requests().filter(([beganAt]) => beganAt > since);
      return responses.every((response) => recent.some(([, , outcome]) => outcome === response));
    });
  }

  /** Waits for the requests in flight, and reports on the requests since the previous call. */
  async report(): Promise<{ sent: number; lost: string[]; responses: string[] }> {
    const now = Date.now();
    let requests: Request[] = [];
    await this.#balancer.until('the requests in flight end', () => {
      const all = this.#requests();
      const next = all.find(([beganAt]) => beganAt > now)?.[3];
      requests = all.filter(([, , , number]) => number < (next ?? 0));
      return requests.length === next;
    });
    const fresh = requests.filter(([, , , number]) => number >= this.#reported);
    this.#reported = requests.length;
    const lost = fresh.filter(([, , outcome]) => outcome.startsWith('!'));
    return {
      sent: fresh.length,
      lost: lost.map(([beganAt, , outcome]) => `${new Date(beganAt).toISOString()} ${outcome}`),
      responses: [...new Set(fresh.map(([, , outcome]) => outcome))].sort(),
    };
  }

  #requests(): Request[] {
    const lines = readFileSync(this.#log, 'utf8').split('\n');
    return lines.slice(0, -1).map((line) => JSON.parse(line));
  }
}
