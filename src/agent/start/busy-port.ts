/** The end of the error about a gossip or RPC port that is in use. */
export function busyPortHint(owner: string | undefined): string {
  const by = owner === undefined ? '' : ` (by ${owner})`;
  return `${by}; a second agent on this machine needs its own -bind, -rpc-addr and -node`;
}
