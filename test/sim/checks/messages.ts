import type { Millis, OperationId } from '../../../src/base/machine.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../src/sim/cluster/node.ts';
import type { Check, Complain } from './check.ts';

/** A process receives each user event at most once. Event names must be unique. */
export function oncePerEventCheck(complain: Complain): Check {
  const seen = new Map<SimNode, Set<string>>();
  return {
    started: (node) => void seen.set(node, new Set()),
    published(node, event) {
      if (event.type !== 'user') return;
      const names = seen.get(node);
      if (names?.has(event.name) === true) complain(`${node.name} was told of ${event.name} twice`);
      names?.add(event.name);
    },
  };
}

interface Asked {
  readonly node: SimNode;
  readonly life: number;
  /** The deadline, on the clock of the querying node. */
  readonly until: Millis;
  readonly only: ReadonlySet<string>;
  readonly heard: Set<string>;
  isOver: boolean;
}

/** The parameters of a query. */
export interface QueryAsked {
  readonly operation: OperationId;
  readonly timeoutMs: Millis;
  /** The target nodes. Empty means all nodes. */
  readonly only: readonly string[];
}

/** A completed query, and the nodes that it reached. */
export interface QueryReach {
  readonly asked: number;
  readonly answered: number;
}

/** The tolerance for reading a clock at a different instant than the state machine does. */
const CLOCK_SLACK_MS = 1;

/**
 * Only the targets of a query respond, each at most once, and before the deadline on the querying node's
 * clock. Call `asked` at the same instant at which a query is sent.
 */
export class QueryCheck implements Check {
  readonly #complain: Complain;
  readonly #queries = new Map<OperationId, Asked>();
  #world: SimCluster['world'] | undefined;

  constructor(complain: Complain) {
    this.#complain = complain;
  }

  /** Records that a node has sent a query. */
  asked(cluster: SimCluster, node: SimNode, { operation, timeoutMs, only }: QueryAsked): void {
    this.#world = cluster.world;
    const until = cluster.world.localTime(node.address) + timeoutMs;
    this.#queries.set(operation, {
      node,
      life: node.startCount,
      until,
      only: new Set(only),
      heard: new Set(),
      isOver: false,
    });
  }

  answered: NonNullable<Check['answered']> = (node, operation, answer) => {
    const query = this.#queries.get(operation);
    if (query === undefined) return;
    if (query.isOver) this.#complain(`${node.name} heard of query ${operation} after its end`);
    if (answer === undefined) {
      query.isOver = true;
      return;
    }
    const { type, from } = answer;
    const told = `${node.name} got a query's ${type} from ${from}`;
    if (query.only.size > 0 && !query.only.has(from)) this.#complain(`${told}, which was not asked`);
    if (query.heard.has(`${type} ${from}`)) this.#complain(`${told} twice`);
    query.heard.add(`${type} ${from}`);
    const now = this.#world?.localTime(node.address) ?? 0;
    if (now > query.until + CLOCK_SLACK_MS)
      this.#complain(`${told} ${Math.round(now - query.until)} ms too late`);
  };

  /** Returns the number of responses to a query. */
  responses(operation: OperationId): number {
    const heard = this.#queries.get(operation)?.heard ?? new Set<string>();
    return [...heard].filter((text) => text.startsWith('response')).length;
  }
}
