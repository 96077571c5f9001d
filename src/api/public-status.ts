/** Handlers and renderers as everybody may see them who may list members; the HTTP server answers with these shapes. */

/** The last run of a handler or renderer. */
export interface LastRun {
  /** ISO 8601. */
  readonly at: string;
  readonly ok: boolean;
  readonly duration_ms?: number;
}

/** What both have. */
export interface ShownRecord {
  readonly name: string;
  readonly state: string;
  readonly runs: number;
  readonly failures: number;
  /** What holds it back, in sentences. */
  readonly holds: readonly string[];
  readonly last: LastRun | null;
}

/** One of `GET v1/handlers`. */
export interface PublicHandlerStatus extends ShownRecord {
  readonly kind: string;
  readonly queued: number;
  readonly dropped: number;
}

/** One of `GET v1/renderers`. */
export interface PublicRendererStatus extends ShownRecord {
  /** The file it keeps. */
  readonly target: string;
  /** Members in the file. */
  readonly members: number;
  /** Members that pass its filter and are still not in the file. */
  readonly left_out: readonly { readonly name: string; readonly why: string }[];
  readonly held_ms?: number;
}
