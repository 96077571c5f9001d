import { bytesOfText } from '../base/bytes.ts';
import type { CodedError } from '../base/errors.ts';
import type { Serf } from '../serf/serf.ts';
import type { DirectChannel } from '../system/direct-channel.ts';
import { Driver } from '../system/platform/driver.ts';
import { FETCH_TIMEOUT_MS, SERVICES_TOPIC, ServiceReplica } from './catalog/replica.ts';
import type { Platform } from './platform.ts';

export interface NodeServicesHost {
  readonly direct: DirectChannel;
  readonly serf: Serf;
  readonly platform: Platform;
  readonly isClosing: boolean;
}

/** Connects the service catalog of a node to its clock and to the direct channel. */
export class NodeServices {
  readonly replica: ServiceReplica;
  readonly #node: NodeServicesHost;
  readonly #defer: (callback: () => void) => void;
  readonly #changed = new Set<string>();
  readonly #driver: Driver;

  /** @param defer runs a callback after the node's state machine has handled its current input */
  constructor(node: NodeServicesHost, defer: (callback: () => void) => void) {
    this.#node = node;
    this.#defer = defer;
    const { clock, random } = node.platform;
    this.replica = new ServiceReplica({
      random,
      member: (name) => node.serf.directory.member(name),
      members: () => node.serf.members(),
      willReturn: (name) => node.serf.willReturn(name),
      unlisted: (name) => node.serf.unlistedMember(name),
      memberCount: () => node.serf.directory.size,
      anyPeer: () => node.serf.directory.anyReevePeer(random),
      request: (member, digest, settled) =>
        void node.direct
          .request(member, SERVICES_TOPIC, bytesOfText(digest), { timeoutMs: FETCH_TIMEOUT_MS })
          .catch((error: CodedError) => error)
          .then((reply) => this.#run((now) => settled(now, reply))),
    });
    this.#driver = new Driver(clock, this.replica);
  }

  /** Starts answering other members' requests for service documents. */
  start(): void {
    this.#node.direct.onRequest(SERVICES_TOPIC, (_from, request) => this.replica.answer(request));
    // Read the members that a restart has restored now. Otherwise the catalog would seem complete without their services.
    this.#applyChanges();
  }

  stop(): void {
    this.#driver.stop();
  }

  /**
   * Records that a member has changed. The node's state machine calls this method while handling an input. All changes
   * from that input are later passed to the service catalog in one batch.
   */
  memberChanged(name: string): void {
    if (this.#changed.size === 0) this.#defer(() => this.#applyChanges());
    this.#changed.add(name);
  }

  #applyChanges(): void {
    const names = [...this.#changed];
    this.#changed.clear();
    this.#run((now) => this.replica.membersChanged(now, names));
  }

  #run(input: (now: number) => void): void {
    if (this.#node.isClosing) return;
    this.#driver.run((now) => {
      input(now);
      this.replica.tick(now);
    });
  }
}
