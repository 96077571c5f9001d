import type { SetupFlags } from './context.ts';
import type { Answer } from './join/probe.ts';
import type { JoinToken } from './join/token.ts';

/** What the operator has asked `init` or `join` to do. */
export type SetupRequest = InitRequest | TokenRequest | AddressRequest;

interface Common {
  readonly flags: SetupFlags;
  readonly tags: ReadonlyMap<string, string>;
  /** If false, the host keeps its current setting. */
  readonly ephemeral: boolean;
  /** Drops what the host remembers of its former cluster. */
  readonly newCluster: boolean;
}

/** `init` creates a key, unless the host has one. */
interface InitRequest extends Common {
  readonly mode: 'init';
}

export interface Joining extends Common {
  /** The join addresses on the command line. */
  readonly entries: readonly string[];
  readonly answer: Answer;
}

/** `join TOKEN` takes the key and the label from the token. */
export interface TokenRequest extends Joining {
  readonly mode: 'token';
  readonly token: JoinToken;
  /** Allows the token's key to replace the keys of a host that missed a rotation. */
  readonly force: boolean;
}

/** `join ADDRESS` leaves the keys and the label as they are. */
interface AddressRequest extends Joining {
  readonly mode: 'address';
}
