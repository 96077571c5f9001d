import type { ServiceCatalog, ServiceInstance } from '../../api/services.ts';
import { refuse } from '../../base/arguments.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { AnnouncedServices } from './announced-services.ts';
import { InstanceIndex } from './instance-index.ts';
import { buildInstances, NO_INSTANCES } from './instances.ts';

/** The member list from which the catalog is derived. */
export interface MemberSource {
  member(name: string): MemberInfo | undefined;
  members(): readonly MemberInfo[];
}

/** Looks up service instances. The index is built on the first lookup, so an unused catalog needs no memory. */
export class Catalog implements ServiceCatalog {
  readonly #source: MemberSource;
  readonly #statements: AnnouncedServices;
  readonly #listeners = new Set<() => void>();
  #index: InstanceIndex | undefined;
  #version = 0;

  constructor(source: MemberSource, statements: AnnouncedServices) {
    this.#source = source;
    this.#statements = statements;
  }

  get version(): number {
    return this.#version;
  }

  instancesOf(member: MemberInfo): readonly ServiceInstance[] {
    const statement = this.#statements.of(member);
    // While the member's services are unknown, also omit the instance that is derived from the member's `role` tag,
    // because a service with the same name may replace that instance.
    return statement === undefined ? NO_INSTANCES : buildInstances(member, statement);
  }

  instances(name?: string): readonly ServiceInstance[] {
    if (name === undefined) return this.#indexed().all();
    return typeof name === 'string' ? this.#indexed().named(name) : refuse('name', 'a string', name);
  }

  names(): readonly string[] {
    return this.#indexed().names();
  }

  pending(): readonly string[] {
    return this.#statements.pending();
  }

  onChange(listener: () => void): () => void {
    if (typeof listener !== 'function') refuse('listener', 'a function', listener);
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Updates the instances of the named members, and then notifies the listeners. */
  refresh(names: readonly string[]): void {
    if (names.length === 0) return;
    if (this.#index !== undefined) {
      for (const name of names) {
        const member = this.#source.member(name);
        this.#index.set(name, member === undefined ? NO_INSTANCES : this.instancesOf(member));
      }
    }
    this.#version += 1;
    for (const listener of [...this.#listeners]) listener();
  }

  #indexed(): InstanceIndex {
    if (this.#index === undefined) {
      this.#index = new InstanceIndex();
      for (const member of this.#source.members()) this.#index.set(member.name, this.instancesOf(member));
    }
    return this.#index;
  }
}
