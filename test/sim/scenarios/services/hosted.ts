import type { ServiceDefinition, ServiceHealth } from '../../../../src/api/services.ts';
import { bytesOfText } from '../../../../src/base/bytes.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { FETCH_TIMEOUT_MS, SERVICES_TOPIC, ServiceReplica } from '../../../../src/catalog/replica.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import type { World } from '../../../../src/sim/world/world.ts';
import { statementOf } from '../../../support/services.ts';

/** Runs the service catalog on one process of a simulated node, in the same way as `src/runtime/services.ts`. */
export class HostedServices {
  readonly replica: ServiceReplica;
  /** The number of requests for documents that this process has answered. */
  answered = 0;
  readonly #world: World;
  readonly #node: SimNode;
  readonly #life: number;
  readonly #changed = new Set<string>();
  #wakeAt: Millis = Number.POSITIVE_INFINITY;

  /** @param inspect called with the members whose instances may have changed */
  constructor(world: World, node: SimNode, inspect: (names: readonly string[]) => void) {
    this.#world = world;
    this.#node = node;
    this.#life = node.startCount;
    const random = seededRandom(node.startCount, `services of ${node.name}`);
    const { directory, direct } = node.serf;
    this.replica = new ServiceReplica({
      random,
      member: (name) => directory.member(name),
      members: () => node.members(),
      memberCount: () => directory.size,
      anyPeer: () => directory.anyReevePeer(random),
      request: (member, digest, settled) => {
        const payload = bytesOfText(digest);
        const request = { member, topic: SERVICES_TOPIC, payload, timeoutMs: FETCH_TIMEOUT_MS };
        node.run((now) =>
          direct.requests.send(now, request, (_at, reply) =>
            this.#later(0, () => {
              const waiting = this.replica.statements.sources(digest);
              settled(world.now, reply);
              inspect(waiting);
            }),
          ),
        );
      },
    });
    direct.requests.serve(SERVICES_TOPIC, (now, _from, request, respond) => {
      this.answered += 1;
      respond(now, this.replica.answer(request));
    });
    const applyChanges = (): void => {
      const names = [...this.#changed];
      this.#changed.clear();
      this.replica.membersChanged(world.now, names);
      inspect(names);
    };
    node.onMemberChanged = (name) => {
      if (this.#changed.size === 0) this.#later(0, applyChanges);
      this.#changed.add(name);
    };
    for (const { name } of node.members()) node.onMemberChanged(name);
  }

  publish(definitions: readonly ServiceDefinition[], health: Readonly<Record<string, ServiceHealth>>): void {
    const { document, tags } = statementOf(definitions, health);
    this.replica.setOwn(document);
    this.#node.setTags(tags);
  }

  /** Runs an action outside the node's state machine, unless the process has ended by then. */
  #later(delayMs: Millis, action: () => void): void {
    const world = this.#world;
    world.after(delayMs, () => {
      if (!this.#node.isRunning || this.#node.startCount !== this.#life) return;
      action();
      this.replica.tick(world.now);
      const dueAt = this.replica.nextDeadline();
      if (dueAt >= this.#wakeAt) return;
      this.#wakeAt = dueAt;
      this.#later(dueAt - world.now + 1, () => {
        if (this.#wakeAt === dueAt) this.#wakeAt = Number.POSITIVE_INFINITY;
      });
    });
  }
}
