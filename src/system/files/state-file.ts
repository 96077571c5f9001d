/**
 * The format version of reeve's state files. A JSON file stores the version in its `version` field. A JSON Lines file
 * has that field in every line. The version is a field and not a header line, because older releases ignore an unknown
 * field but would reject a header line. Raise the version only for a change that the previous release would misread.
 */
export const STATE_VERSION = 1;

/** The maximum size of a state file. The limit is large enough for a cluster with 100,000 members. */
export const MAX_STATE_FILE_BYTES = 64 << 20;

/** The format version of a JSON value. A missing version means the current format. */
export function versionOf(json: unknown): number {
  const version = Number((json as { readonly version?: unknown } | null | undefined)?.version);
  return Number.isNaN(version) ? STATE_VERSION : version;
}

export function versionedLine(content: object): string {
  return `${JSON.stringify({ version: STATE_VERSION, ...content })}\n`;
}

export function withoutVersion(json: unknown): unknown {
  if (typeof json !== 'object' || json === null || !('version' in json)) return json;
  const { version: _version, ...content } = json;
  return content;
}
