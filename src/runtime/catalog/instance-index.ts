import type { ServiceInstance } from '../../api/services.ts';
import { NO_INSTANCES } from './instances.ts';

interface Service {
  /** The instances, sorted by member name and ID. The array is changed in place. */
  readonly sorted: ServiceInstance[];
  /** The copy of `sorted` that readers receive. The copy is made on the first read after a change. */
  snapshot: readonly ServiceInstance[] | undefined;
}

/** Finds instances by service name. When a member changes, only the changed instances of that member are updated. */
export class InstanceIndex {
  readonly #byMember = new Map<string, readonly ServiceInstance[]>();
  readonly #byService = new Map<string, Service>();
  #names: readonly string[] | undefined;
  #all: readonly ServiceInstance[] | undefined;

  names(): readonly string[] {
    this.#names ??= [...this.#byService.keys()].sort();
    return this.#names;
  }

  all(): readonly ServiceInstance[] {
    this.#all ??= this.names().flatMap((name) => this.#byService.get(name)?.sorted ?? []);
    return this.#all;
  }

  named(name: string): readonly ServiceInstance[] {
    const service = this.#byService.get(name) ?? this.#byService.get(name.toLowerCase());
    if (service === undefined) return NO_INSTANCES;
    service.snapshot ??= service.sorted.slice();
    return service.snapshot;
  }

  /** Replaces the instances of a member. */
  set(member: string, instances: readonly ServiceInstance[]): void {
    const outdated = new Map(this.#byMember.get(member)?.map((instance) => [instance.id, instance]));
    const added: ServiceInstance[] = [];
    const current = instances.map((instance) => {
      const old = outdated.get(instance.id);
      if (old !== undefined && isSame(old, instance) && outdated.delete(old.id)) return old;
      added.push(instance);
      return instance;
    });
    for (const instance of outdated.values()) this.#remove(instance);
    for (const instance of added) this.#add(instance);
    if (current.length === 0) this.#byMember.delete(member);
    else this.#byMember.set(member, current);
  }

  #add(instance: ServiceInstance): void {
    const { sorted } = this.#edit(instance.name);
    sorted.splice(positionOf(sorted, instance), 0, instance);
  }

  #remove(instance: ServiceInstance): void {
    const { sorted } = this.#edit(instance.name);
    sorted.splice(positionOf(sorted, instance), 1);
    if (sorted.length > 0) return;
    this.#byService.delete(instance.name);
    this.#names = undefined;
  }

  /** Returns a service for modification, and discards the cached results that include the service. */
  #edit(name: string): Service {
    let service = this.#byService.get(name);
    if (service === undefined) {
      service = { sorted: [], snapshot: undefined };
      this.#byService.set(name, service);
      this.#names = undefined;
    }
    service.snapshot = undefined;
    this.#all = undefined;
    return service;
  }
}

/** Returns the index of the instance, or the index at which to insert the instance. Uses binary search. */
function positionOf(sorted: readonly ServiceInstance[], { node, id }: ServiceInstance): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = sorted[middle] as ServiceInstance;
    if (other.node < node || (other.node === node && other.id < id)) low = middle + 1;
    else high = middle;
  }
  return low;
}

const COMPARED_FIELDS = [
  'status',
  'name',
  'address',
  'pinned_address',
  'port',
  'weight',
  'source',
  'fallback',
  'never_passed',
] as const;

function isSame(a: ServiceInstance, b: ServiceInstance): boolean {
  return (
    COMPARED_FIELDS.every((field) => a[field] === b[field]) &&
    a.tags.length === b.tags.length &&
    a.tags.every((tag, index) => tag === b.tags[index])
  );
}
