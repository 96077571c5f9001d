// Says what the members are that cannot report problems, in `status`, `why` and the web UI.

export const EMBEDDED_MEMBER = 'an application that uses the library';
export const FOREIGN_MEMBER = 'Serf';

/** For a member that cannot report problems. Every agent of reeve can, so only an application announces a release. */
export function isEmbedded({ agent }: { readonly agent?: string | undefined }): boolean {
  return agent !== undefined;
}

interface NotAsked {
  readonly not_asked?: readonly string[] | undefined;
  readonly embedded?: readonly string[] | undefined;
}

/** Groups the members by what they are. An empty group is omitted. */
export function notAskedGroups({
  not_asked = [],
  embedded = [],
}: NotAsked): readonly { readonly kind: string; readonly names: readonly string[] }[] {
  const applications = new Set(embedded);
  return [
    { kind: EMBEDDED_MEMBER, names: embedded },
    { kind: FOREIGN_MEMBER, names: not_asked.filter((name) => !applications.has(name)) },
  ].filter(({ names }) => names.length > 0);
}
