/** Visible ASCII and Latin-1 characters. An HTTP header cannot carry others, and a space ends a bearer token. */
const SENDABLE = /^[!-~\u00a1-\u00ff]+$/;

/** True if a client can send the token in an `Authorization: Bearer` header. */
export function isSendableToken(token: string): boolean {
  return SENDABLE.test(token);
}
