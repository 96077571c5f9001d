import * as s from '../../api/schema.ts';
import { hostPort, ipText } from '../../base/address.ts';
import { CodedError } from '../../base/errors.ts';
import type { StartupHost } from '../../feature-api/feature-host.ts';
import type { NodeHandle } from '../../runtime/node-handle.ts';
import type { Finding } from '../../serf/member-observations.ts';
import type { Cancel } from '../../system/platform/clock.ts';
import type { Store } from '../../system/platform/stores.ts';

export const ADDRESSES_FILE = 'addresses.json';

/** Longer than a vote on a name conflict, which begins as soon as the agent has a peer. */
export const CHECK_INTERVAL_MS = 60_000;
const MAX_ADDRESSES = 8;

const SAVED = s.object({
  /** The last address at which the agent has held its name among peers, followed by the addresses that it has had since. */
  addresses: s.texts,
  /** The address of the original, if this host has turned out to be a copy. */
  original: s.optional(s.text),
});
type Saved = s.Infer<typeof SAVED>;

type Host = Pick<StartupHost, 'clock' | 'nodeName' | 'stores'>;
type Node = Pick<NodeHandle, 'localMember' | 'peerHealth'>;

/**
 * Keeps a copy of a host from taking the name when the original stops. A copy loses its name to an agent that runs at the copy's
 * own previous address. A host that has moved finds no agent there, and a replacement has no previous address.
 */
export class CloneGuard {
  readonly #host: Host;
  readonly #store: Store<Saved>;
  #saved: Saved;

  /** @throws CodedError `ERR_CLONE` if an earlier run has found that this host is a copy */
  constructor(host: Host) {
    this.#host = host;
    this.#store = host.stores.open({
      file: ADDRESSES_FILE,
      restartKey: 'addresses',
      what: 'state',
      subject: 'the address of this node',
      consequence: 'a copy of this host might take its name',
      ifUnreadable: 'The agent replaces the file.',
      parse: (json) => s.parse(SAVED, json),
      current: () => this.#saved,
    });
    this.#saved = this.#store.initial ?? { addresses: [] };
    const { original } = this.#saved;
    if (original === undefined) return;
    throw new CodedError(
      'ERR_CLONE',
      `This host is a copy of ${host.nodeName}, which was running at ${original}. The agent does not start, because it would take that name when the original stops. Give this host another name, with its host name or 'node_name'. To replace the original instead, switch it off, and delete '${host.stores.files.pathOf(ADDRESSES_FILE)}'.`,
    );
  }

  /** Records the node's address, which may change while it runs, until the returned function is called. */
  watch(node: Node): Cancel {
    const record = (holdsName: boolean): void => {
      const { addr, port } = node.localMember();
      this.#record(hostPort({ ip: ipText(addr) ?? '', port }), holdsName);
    };
    let cancel: Cancel;
    const check = (hadPeer: boolean): void => {
      const hasPeer = node.peerHealth().live > 1;
      record(hadPeer && hasPeer);
      cancel = this.#host.clock.after(CHECK_INTERVAL_MS, () => check(hasPeer));
    };
    check(false);
    return () => {
      cancel();
      record(false);
    };
  }

  see(finding: Finding): void {
    if (finding.type !== 'vote' || finding.isWon || finding.rival === undefined) return;
    const original = hostPort(finding.rival);
    if (this.#saved.addresses.includes(original)) this.#save({ ...this.#saved, original });
  }

  #record(address: string, holdsName: boolean): void {
    const known = this.#saved.addresses;
    const earlier = holdsName ? [] : known.filter((other) => other !== address);
    const addresses = [...earlier.slice(0, MAX_ADDRESSES - 1), address];
    if (addresses.join() !== known.join()) this.#save({ ...this.#saved, addresses });
  }

  #save(saved: Saved): void {
    this.#saved = saved;
    void this.#store.save();
  }
}
