import type { Address, NetworkEffects, StreamId } from '../../../src/base/machine.ts';
import type { Ingress, Transport } from '../../../src/runtime/network/transport.ts';
import type { World } from '../../../src/sim/world/world.ts';

/** An address in a simulated world, behind the interface of a real network. */
export class WorldTransport implements Transport {
  readonly counters = new Map<string, number>();
  readonly #world: World;
  readonly #address: Address;
  #effects: NetworkEffects | undefined;

  constructor(world: World, address: Address) {
    this.#world = world;
    this.#address = address;
  }

  get localPort(): number {
    return this.#effects === undefined ? 0 : this.#address.port;
  }

  async start(ingress: Ingress, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#world.add(this.#address, (effects) => {
      this.#effects = effects;
      return {
        start() {},
        datagram: (_now, from, bytes) => ingress.datagram(from, bytes),
        stream: (_now, id, input) => ingress.stream(id, input),
        undeliverable: (_now, to, why) => ingress.undeliverable(to, why),
        tick() {},
        nextDeadline: () => Number.POSITIVE_INFINITY,
      };
    });
    signal.addEventListener('abort', () => this.close({}));
  }

  close(options: { readonly powerLoss?: boolean }): void {
    if (this.#effects !== undefined) this.#world.kill(this.#address, options);
    this.#effects = undefined;
  }

  /** Until `resume`, the kernel buffers what arrives. */
  pause(): void {
    if (this.#effects !== undefined) this.#world.pause(this.#address);
  }

  resume(): void {
    if (this.#effects !== undefined) this.#world.resume(this.#address);
  }

  stopped(): Promise<void> {
    return Promise.resolve();
  }

  sendDatagram(to: Address, bytes: Uint8Array): void {
    this.#effects?.sendDatagram(to, bytes);
  }

  openStream(to: Address): StreamId {
    return this.#effects?.openStream(to) ?? 0;
  }

  writeStream(id: StreamId, bytes: Uint8Array): void {
    this.#effects?.writeStream(id, bytes);
  }

  closeStream(id: StreamId): void {
    this.#effects?.closeStream(id);
  }
}
