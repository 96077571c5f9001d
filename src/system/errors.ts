/** Serf's messages for these system error codes. Other codes use the operating system's message. */
const TEXTS: ReadonlyMap<string, string> = new Map([
  ['EACCES', 'permission denied'],
  ['EADDRINUSE', 'address already in use'],
  ['EADDRNOTAVAIL', 'cannot assign requested address'],
  ['EAFNOSUPPORT', 'address family not supported by protocol'],
  ['EISDIR', 'is a directory'],
  ['EHOSTUNREACH', 'no route to host'],
  ['ENOTFOUND', 'no such host'],
  ['EAI_AGAIN', 'temporary failure in name resolution'],
  ['ETIMEDOUT', 'connection timed out'],
]);

/** Returns the `code` of a system error, or an empty string if `error` is not a system error. */
export function codeOf(error: unknown): string {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  return typeof code === 'string' ? code : '';
}

/** True if the error, or one of its causes, is a denied permission. */
export function isPermissionDenied(error: unknown): boolean {
  return codeOf(error) === 'EACCES' || (error instanceof Error && isPermissionDenied(error.cause));
}

/** The message for a system error, such as `address already in use` for EADDRINUSE. */
export function systemText(error: unknown): string {
  const code = codeOf(error);
  const known = TEXTS.get(code);
  if (known !== undefined) return known;
  // Load the module on demand. A static import would slow down every command, and most commands never encounter an
  // error.
  const { getSystemErrorMap } = process.getBuiltinModule('node:util');
  for (const [name, text] of getSystemErrorMap().values()) if (name === code) return text;
  return error instanceof Error ? error.message : String(error);
}
