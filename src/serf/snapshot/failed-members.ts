// Stores failed members in the snapshot (serf.md 16.1). The members are written as comment lines, so Serf ignores these
// lines. reeve also ignores any kind of comment line that it does not know.

import { hostPort } from '../../base/address.ts';
import { decodeBase64, encodeBase64 } from '../../base/base64.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import type { Address } from '../../base/machine.ts';
import { MAX_PROTOCOL, type PreviousNode, type RememberedFailure } from '../config.ts';
import { encodeTags } from '../members/tags.ts';
import { nodeOf, whole, wholeNumber } from './line-syntax.ts';

/** The maximum number of failed members in the snapshot. The oldest failure is evicted first. */
export const MAX_SNAPSHOT_FAILED = 4_096;

/** An encoded empty tag map. Empty metadata cannot be used, because it decodes as an empty `role` tag. */
const NO_TAGS = encodeTags(new Map(), MAX_PROTOCOL);

const FAILED = '# failed: ';
const DETAILS = '# failed-details: ';
const STATE = '# failed-state: ';

/**
 * The possible states of a failed member. A `listed` member is still in the member list. A `reaped` member was removed
 * from the list, but this node still tries to reconnect to the member. A `dormant` member was listed when this node
 * left the cluster, and this node does not contact the member.
 */
const STATES = ['listed', 'reaped', 'dormant'] as const;
export type FailedState = (typeof STATES)[number];

/** A member's protocol versions and encoded tags. */
type Details = Pick<RememberedFailure, 'vsn' | 'meta'>;

interface FailedNode {
  readonly address: Address;
  /** The time when the member failed, in unix seconds. */
  readonly since: number;
  state: FailedState;
  /** Undefined for a reaped member, and in the files of older releases. */
  details: Details | undefined;
}

/** Formats the snapshot lines for a failed member. Returns undefined if the name would corrupt the line. */
export const failedLine = {
  /** The line has no timestamp yet, because the protocol core has no wall clock. `stamped` appends the time later. */
  failed: (name: string, address: Address) => whole(`${FAILED}${name} ${hostPort(address)}`),
  failedDetails: (name: string, { vsn, meta }: Details) =>
    whole(`${DETAILS}${encodeBase64(vsn)} ${encodeBase64(meta)} ${name}`),
  failedState: (name: string, state: FailedState) => whole(`${STATE}${state} ${name}`),
} as const;

/** Appends the time, in unix seconds, if the line needs a timestamp. */
export function stamped(line: string, seconds: number): string {
  return line.startsWith(FAILED) ? `${line} ${Math.floor(seconds)}` : line;
}

/** The failed members of a snapshot, in the order in which they failed. */
export class FailedMembers {
  readonly #nodes = new Map<string, FailedNode>();

  /** The members to reconnect to, most recent failure first. */
  get wanted(): readonly PreviousNode[] {
    const nodes = [...this.#nodes].filter(([, { state }]) => state !== 'dormant');
    return nodes.map(([name, { address }]) => ({ name, address })).reverse();
  }

  /** Returns the failed members that have not been reaped. `seconds` is the current unix time. */
  unreaped(seconds: number): RememberedFailure[] {
    return [...this.#nodes].flatMap(([name, { address, since, state, details }]) => {
      if (state === 'reaped') return [];
      const ageMs = Math.max(0, seconds - since) * 1_000;
      return {
        name,
        address,
        ageMs,
        isDormant: state === 'dormant',
        vsn: NO_BYTES,
        meta: NO_TAGS,
        ...details,
      };
    });
  }

  /**
   * Applies a comment line that describes a failed member. Ignores comment lines of any other form. Returns true if the
   * line added a member.
   */
  apply(line: string, alive: ReadonlyMap<string, unknown>): boolean {
    if (line.startsWith(DETAILS)) this.#applyDetails(line.slice(DETAILS.length));
    if (line.startsWith(STATE)) this.#applyState(line.slice(STATE.length));
    return line.startsWith(FAILED) && this.#applyFailed(line.slice(FAILED.length), alive);
  }

  delete(name: string): void {
    this.#nodes.delete(name);
  }

  /**
   * Handles this node's leave. Forgets the reaped members and marks the other failed members as dormant, so that no
   * failed member is contacted.
   */
  leave(): void {
    for (const [name, node] of this.#nodes) {
      if (node.state === 'reaped') this.#nodes.delete(name);
      else node.state = 'dormant';
    }
  }

  /**
   * Forgets the members whose failure occurred before `seconds` (unix time). Keeps any member that is known to be still
   * in the member list.
   */
  forgetBefore(seconds: number): void {
    for (const [name, { since, state, details }] of this.#nodes)
      if (since < seconds && (state !== 'listed' || details === undefined)) this.#nodes.delete(name);
  }

  lines(): string[] {
    return [...this.#nodes].flatMap(([name, { address, since, state, details }]) => {
      const failed = failedLine.failed(name, address);
      return [
        failed && stamped(failed, since),
        details && failedLine.failedDetails(name, details),
        state === 'listed' ? undefined : failedLine.failedState(name, state),
      ].filter((line) => line !== undefined);
    });
  }

  /** Parses `NAME ADDRESS SECONDS`. */
  #applyFailed(text: string, alive: ReadonlyMap<string, unknown>): boolean {
    const space = text.lastIndexOf(' ');
    const node = nodeOf(text.slice(0, Math.max(space, 0)));
    const since = wholeNumber(text.slice(space + 1));
    if (node === undefined || since === undefined || alive.has(node.name)) return false;
    // Delete the name before setting it, so that an existing entry moves to the end of the map.
    this.#nodes.delete(node.name);
    this.#nodes.set(node.name, { address: node.address, since, state: 'listed', details: undefined });
    const [oldest] = this.#nodes.keys();
    if (this.#nodes.size > MAX_SNAPSHOT_FAILED && oldest !== undefined) this.#nodes.delete(oldest);
    return true;
  }

  /** Parses `VERSIONS TAGS NAME`. The first two fields are base64. */
  #applyDetails(text: string): void {
    const [vsn = '', meta = '', ...name] = text.split(' ');
    const node = this.#nodes.get(name.join(' '));
    try {
      if (node !== undefined) node.details = { vsn: decodeBase64(vsn), meta: decodeBase64(meta) };
    } catch {
      // If the line is damaged, only the member's tags are lost.
    }
  }

  /** Parses `STATE NAME`. */
  #applyState(text: string): void {
    const [word, ...name] = text.split(' ');
    const node = this.#nodes.get(name.join(' '));
    const state = STATES.find((each) => each === word);
    if (node === undefined || state === undefined) return;
    node.state = state;
    if (state === 'reaped') node.details = undefined;
  }
}
