/** What an agent reports about its renderers; `reeve render -json` prints these shapes. */

/** A member that passes the filter and is still not in the file. */
export interface LeftOut {
  readonly name: string;
  readonly why: string;
}

/** What keeps a renderer from acting. */
export interface HoldRecord {
  readonly guard: string;
  readonly text: string;
}

/** How a command of a renderer went. */
export interface CommandRecord {
  /** `check`, `reload` or `verify`. */
  readonly step: string;
  readonly argv: readonly string[];
  readonly ok: boolean;
  /** `exit 1`, `signal SIGKILL`, `timeout after 30s`, or why it did not start; `ok` when all went well. */
  readonly outcome: string;
  readonly durationMs: number;
  /** The last bytes of each, as text. */
  readonly stdout: string;
  readonly stderr: string;
}

/** One attempt to bring a file up to date. */
export interface RenderAttempt {
  /** ISO 8601, UTC. */
  readonly at: string;
  readonly durationMs: number;
  /** `start`, `change`, `reload`, `resync`, `retry` or `approve`. */
  readonly reason: string;
  /** `unchanged`, `confirmed`, `created`, `replaced`, `in-place`, or `failed`. */
  readonly outcome: string;
  /** Of a failure: its code and text. */
  readonly code?: string;
  readonly error?: string;
  readonly members: number;
  readonly commands: readonly CommandRecord[];
}

/** The state of one renderer. */
export interface RendererRecord {
  readonly name: string;
  readonly template: string;
  readonly target: string;
  readonly block: boolean;
  readonly commands: readonly string[];
  /** `starting`, `idle`, `waiting`, `held`, `running` or `retrying`. */
  readonly state: string;
  readonly members: number;
  readonly generation: number;
  readonly leftOut: readonly LeftOut[];
  readonly damped: readonly string[];
  readonly holds: readonly HoldRecord[];
  /** Members that are gone and still in the file, because it is held; absent where there are none. */
  readonly kept?: readonly string[];
  /** How long it has been held, in milliseconds; absent when it is not. */
  readonly heldMs?: number;
  readonly counters: Readonly<Record<string, number>>;
  /** Oldest first. */
  readonly attempts: readonly RenderAttempt[];
}

/** What a render would do. Nothing is run or changed to find out. */
export interface Preview {
  readonly target: string;
  readonly same: boolean;
  readonly members: number;
  readonly leftOut: readonly LeftOut[];
  /** As `diff -u` prints it; empty when the file is up to date. */
  readonly diff: string;
  /**
   * True if the target does not exist yet, or if its mode lets every user read it.
   *
   * @deprecated It no longer decides who receives `diff`; the RPC permissions do.
   */
  readonly isPublic: boolean;
}

/** The same with what would hold it back. */
export interface PreviewRecord extends Preview {
  readonly holds: readonly HoldRecord[];
}

/** The result of a render that was asked for; `attempt` is absent when a guard holds it back. */
export interface RenderRunRecord {
  readonly attempt?: RenderAttempt;
  readonly holds: readonly HoldRecord[];
}
