import * as s from './schema.ts';

const MEMBER_KEYRING = s.object({
  name: s.text,
  /** The keys in base64, primary key first. Absent if the member did not list all of its keys. */
  keys: s.optional(s.texts),
  /** Why a member that answered did not list all of its keys. */
  error: s.optional(s.text),
  /** True if the member is stopped or has failed. */
  isAbsent: s.flag,
  /** Whether the member saves its keys. Serf agents do not report this. */
  hasFile: s.optional(s.flag),
});
export type MemberKeyring = s.Infer<typeof MEMBER_KEYRING>;

/** The keyring of every member that is alive or expected back. */
export const KEYRINGS = s.object({ members: s.list(MEMBER_KEYRING) });
