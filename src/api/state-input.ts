import type { MemberJson } from '../events/json.ts';
import type { ServiceInstance } from './services.ts';

/** What a state handler reads from its standard input, as one JSON object and a newline. */
export interface StateInput {
  /** Why the handler runs: `start`, `change`, `reload`, `resync`, `retry` or `approve`. */
  readonly reason: string;
  readonly self: { readonly name: string; readonly tags: Readonly<Record<string, string>> };
  /** All members that the handler selects, sorted by name. */
  readonly members: readonly MemberJson[];
  /** The changes since the last successful run. A removed member is listed with its previous values. */
  readonly added: readonly MemberJson[];
  readonly removed: readonly MemberJson[];
  readonly changed: readonly MemberJson[];
  /** The cluster settings that the handler receives, by key. */
  readonly settings: Readonly<Record<string, string>>;
  /** A counter that increases whenever the member list or a setting changes. The counter is reset when the agent restarts. */
  readonly generation: number;
  /**
   * The following fields exist only if the handler sets `members.provides`. In that case, the `members` field lists the
   * members that have an instance.
   */
  readonly instances?: readonly ServiceInstance[];
  readonly services?: readonly { readonly name: string; readonly instances: readonly ServiceInstance[] }[];
  readonly added_instances?: readonly ServiceInstance[];
  readonly removed_instances?: readonly ServiceInstance[];
  readonly changed_instances?: readonly ServiceInstance[];
}
