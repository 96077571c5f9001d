import type { CheckKind } from '../../api/checks.ts';

/** A validated check. Times are in milliseconds. */
export interface CheckSpec {
  readonly name: string;
  readonly kind: CheckKind;
  /** The URL, `host:port`, unit name, or command as configured. A URL's password is masked. */
  readonly target: string;
  /** The options of an `http` check. Absent for other kinds of check. The options may contain secrets. */
  readonly http?: HttpOptions;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** The number of consecutive results needed to worsen the verdict (`failures`) or improve it (`passes`). */
  readonly failures: number;
  readonly passes: number;
  /** The exit status or HTTP status that counts as a warning instead of a failure. */
  readonly warning: number | undefined;
  /**
   * The tag that announces the check's verdict. If `word` is set, the tag has that word as its value, and is removed
   * while the check fails. A check that belongs to a service has no tag, unless the check's configuration sets one.
   */
  readonly tag: CheckTag | undefined;
  /** True if the configuration sets `tag`. */
  readonly hasExplicitTag?: true;
  /** The IDs of the services that the check belongs to. Absent for a check of the whole host. */
  readonly services?: readonly string[];
  /** Two checks have the same fingerprint if and only if their configurations are equivalent. */
  readonly fingerprint: string;
}

export interface HttpOptions {
  readonly url: string;
  readonly method: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly followRedirects: boolean;
  readonly caFile: string | undefined;
  readonly tlsServerName: string | undefined;
  readonly tlsSkipVerify: boolean;
}

export interface CheckTag {
  readonly name: string;
  readonly word: string | undefined;
}
