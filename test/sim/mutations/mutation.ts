import type { Invariant } from '../agents/jobs/monitor.ts';
import type { VariantName } from '../scenarios/leases/variants.ts';

/** A mutation that introduces a protocol bug by replacing one piece of the product's source. */
export interface Mutation {
  /** A short, unique name for the table of results. */
  readonly name: string;
  /** The source file, relative to the project root. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly from: string;
  readonly to: string;
  /** A second change, for a bug that a second safeguard would hide. */
  readonly also?: Pick<Mutation, 'file' | 'from' | 'to'>;
  /** The variant of the lease scenarios that must find the bug. Without it, the random gossip scenarios must find it. */
  readonly leaseVariant?: VariantName;
  /** Set if the scenarios of this feature must find the bug. */
  readonly scenarios?:
    | 'settings'
    | 'services'
    | 'local-state'
    | 'absence'
    | 'patching'
    | 'catch-up'
    | 'promise'
    | 'serving'
    | 'groups'
    | 'losses';
  /** The invariant of the job simulation that must find the bug. The other invariants are not checked. */
  readonly jobInvariant?: Invariant;
}

/** Returns the changes of a bug. */
export const changesOf = (mutation: Mutation): Mutation[] =>
  mutation.also === undefined ? [mutation] : [mutation, { ...mutation, ...mutation.also }];

/** Returns the mutated source. Throws unless `from` occurs exactly once. */
export function mutate(source: string, mutation: Mutation): string {
  const { name, file, from, to } = mutation;
  const places = source.split(from).length - 1;
  if (places !== 1) {
    throw new Error(
      `mutation '${name}': its place stands ${places} times in ${file}; adapt it to the source`,
    );
  }
  return source.replace(from, () => to);
}
