import type { CheckKind } from '../api/checks.ts';

/** One check, ready to be carried out. Times in milliseconds. */
export interface CheckSpec {
  readonly name: string;
  readonly kind: CheckKind;
  /** The URL, `host:port`, or name of the unit; of a command what people wrote. A URL's password is masked. */
  readonly target: string;
  /** Set exactly if the kind is `http`. May contain secrets. */
  readonly http?: HttpOptions;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** Bad results in a row that make it worse, and good ones that make it better again. */
  readonly failures: number;
  readonly passes: number;
  /** The exit status or HTTP status that is only a warning. */
  readonly warning: number | undefined;
  /** With `word` the tag has that value unless the check fails, and is gone while it does. */
  readonly tag: CheckTag;
  /** Equal for two specs exactly if they mean the same. */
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
